// The entities, events and answers of double-entry books.
//
// An id is a name within a set of books: `cash` or a UUID lies in set 0, and `7:cash` in set 7. Each set is a
// partition, so an event may follow any id of its set, and different sets use different cores.
import { domain, internal, query, reach, t, type TxOf } from "@assize/rules";

import { reasons } from "./reasons.js";

/** Such as `EUR`. Only accounts with the same text can pay each other. */
const currency = t.text(8);
/** What the outside world calls an account or a transfer, such as an IBAN or an invoice's number. Indexes find it. */
const reference = t.option(t.text(64));
/** Whatever else the caller wants to keep. No rule reads it. */
const user_data = t.option(t.text(64));
/** The date of imported history. Without it an event has the engine's time. */
const at = t.option(t.time);
const account = t.id("account");
const transfer = t.id("transfer");

/** The most transfers of a `chain`. Lower it if longer legs would take that event beyond 4 KiB. */
const CHAIN_LEGS = 12;

/** Of one side of an account, in the currency's smallest unit. `posted` only grows. */
export const Sums = { pending: t.u128, posted: t.u128 };
const limit = t.enum("none", "debits_within_credits", "credits_within_debits");
/** A balancing transfer moves its amount at most, and less if that account would go beyond zero. */
const balancing = t.option(t.enum("debit", "credit", "both"));

export const Account = {
    currency,
    limit,
    debits: Sums,
    credits: Sums,
    /** Posted credits less posted debits. `null` only if that needs all 128 bits. */
    balance: t.option(t.i128),
    opened: t.time,
    closed: t.option(t.time),
    /** Its place in its set of books. The ids of its lines have this in place of its long name. */
    number: t.u32,
    /** How many lines it has. They count from 1. */
    lines: t.u64,
    /** No further line may lie before this time. */
    settled: t.time,
    /** It has a line with the engine's own time, and so takes no more imported history. */
    is_live: t.bool,
    reference,
    user_data,
};

/** What was asked for, and how it stands now. Only `state`, `posted`, `ended_by` and `reversed_by` change. */
export const Transfer = {
    debit: account,
    credit: account,
    /** What it has moved or reserved, or was to. */
    amount: t.u128,
    /** A declined one has moved nothing and has no lines. It exists so that its id is taken. */
    state: t.enum("pending", "posted", "voided", "expired", "declined"),
    posted: t.u128,
    at: t.time,
    pending: t.option(t.u32),
    balancing,
    /** The most that a balancing transfer was to move. */
    asked: t.option(t.u128),
    /** The reference of its post or its void. */
    ended_by: reference,
    reverses: t.option(transfer),
    reversed_by: t.option(transfer),
    /** Why it was declined. */
    reason: t.option(t.text(24)),
    reference,
    user_data,
};

/** Of an account at some time. `debits` and `credits` are what is posted. */
const standing = { debits: t.u128, credits: t.u128, pending_debits: t.u128, pending_credits: t.u128, balance: t.option(t.i128) };

/** The same with how many lines it had, and the transfer of the last one. */
export const Figures = { ...standing, lines: t.u64, last: t.option(transfer) };

export const LineKind = t.enum("transfer", "reversal", "reservation", "post", "void", "expiry");

/** One line of an account's statement, and how the account stands after it. */
const Line = {
    account,
    at: t.time,
    kind: LineKind,
    side: t.enum("debit", "credit"),
    amount: t.u128,
    transfer,
    /** The transfer's other account. */
    other: account,
    /** That of the post or the void, or else that of the transfer. */
    reference,
    ...standing,
};

/** The balances of a currency sum to zero, so `debit_balances` equals `credit_balances`. So do the pending sums. */
export const Totals = { accounts: t.u32, debit_balances: t.u128, credit_balances: t.u128, pending_debits: t.u128, pending_credits: t.u128 };

export const NewAccount = { account, currency, limit, at, reference, user_data };

/** A transfer as a caller asks for it. `chain` has this in a list, so no later version can add a field to it. */
export const Leg = {
    transfer,
    debit: account,
    credit: account,
    amount: t.u128,
    /** The amount is only reserved, for so many seconds. With 0 it never expires. */
    pending: t.option(t.u32),
    balancing,
    /** If it is given, the accounts must have it. */
    currency: t.option(currency),
    at,
    reference,
    user_data,
};

/** Without an amount it pays back all that was posted. A part, too, is the only reversal of its transfer. */
export const Reversal = { transfer, of: transfer, amount: t.option(t.u128), at, reference, user_data };

/** Without an amount it moves all that is reserved. The reference tells a second post from a retry of the first. */
export const Posting = { transfer, amount: t.option(t.u128), at, reference };
export const Voiding = { transfer, at, reference };

/** The period has the lines behind `after`, up to and including `until`. So no line counts twice. */
export const Period = { account, after: t.option(t.time), until: t.option(t.time) };

export const Answer = t.enum({
    done: t.unit,
    /** It comes with the status `rejected`, and says which transfer was to blame. No money has moved. */
    failed: { transfer, reason: t.text(24) },
    balance: Figures,
    /** `debits` and `credits` are what the period has posted. */
    statement: { opening: Figures, closing: Figures, debits: t.u128, credits: t.u128, lines: t.u64 },
    /** What a balancing transfer has moved or reserved. */
    moved: { amount: t.u128 },
    /** The same for each leg of a chain that has a balancing one. */
    moved_each: { amounts: t.list(t.u128, CHAIN_LEGS) },
});

const named = { id: { books: t.u16, name: t.verbatim(44) }, partition: "books", firstIsOptional: true };

/** A transaction has room for over 1,100 events that change so much. */
const small = { kib: 2 };

export const app = domain("ledger", {
    entities: {
        account: {
            kind: 1,
            ...named,
            compact: true,
            state: Account,
            indexes: {
                accounts: { equal: ["books", "currency"], order: ["name"] },
                account_reference: { equal: ["books", "reference"], sparse: true },
            },
        },
        transfer: {
            kind: 2,
            ...named,
            compact: true,
            history: true,
            state: Transfer,
            indexes: {
                reference: [
                    { equal: ["books", "reference"], order: ["at"], sparse: true },
                    { equal: ["books", "ended_by"], order: ["at"], sparse: true },
                ],
            },
        },
        /** Of the pending transfer with the same id. The engine watches only these for timers, and no transfer. */
        timeout: { kind: 3, ...named, state: { until: t.time } },
        /** Of a whole set of books. No further line may lie at the time of its lock, or before it. */
        chart: { kind: 4, id: { books: t.u16 }, partition: "books", state: { accounts: t.u32, locked: t.option(t.time) } },
        line: {
            kind: 5,
            id: { books: t.u16, account_number: t.u32, number: t.u64 },
            partition: "books",
            compact: true,
            history: true,
            state: Line,
            indexes: { statement: { equal: ["account"], order: ["at", "number"], numbered: true } },
        },
        totals: {
            kind: 6,
            id: { books: t.u16, currency },
            partition: "books",
            firstIsOptional: true,
            compact: true,
            state: Totals,
            indexes: { currencies: { equal: ["books"], order: ["currency"] } },
        },
    },
    events: {
        open: reach(NewAccount, small),
        transfer: reach(Leg, small),
        /** A few transfers, all or none. For more of them, or with other events between, send a transaction. */
        chain: reach(t.list(Leg, CHAIN_LEGS), { kib: 24 }),
        post: reach(Posting, small),
        void: reach(Voiding, small),
        /** The engine sends this when a reservation's time is over. */
        expire: internal(reach({ timeout: t.id("timeout") }, small)),
        /** Without a time, the present one. */
        balance: query({ account, at }),
        statement: query(Period),
        reverse: reach(Reversal, { kib: 3 }),
        /** It takes no transfer and no post until it is reopened. Without `if_empty` it may keep a balance. */
        close: reach({ account, if_empty: t.option(t.bool) }, small),
        reopen: reach({ account }, small),
        lock: reach({ books: t.id("chart"), through: t.time }, small),
    },
    response: Answer,
    reasons,
});

export type Tx = TxOf<typeof app>;
