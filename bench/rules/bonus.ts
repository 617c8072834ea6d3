// The bank of `assize new` with a backfill, which pays each account a bonus.
import bank from "../src/rules.js";

bank.hooks.sweeps = { account: { 2: (account) => ({ deposit: { account, amount: 1n } }) } };

export default bank;
