import Big from "big.js";
import currency from "currency.js";
import { Decimal } from "decimal.js";
import { allocate, dinero, EUR, toDecimal } from "dinero.js";
import { merge, omit, pick, sortBy, zip } from "lodash-es";

import { Draws, type Probes } from "./draws.js";

export default {
    money: {
        count: 40,
        run(seed) {
            const draws = new Draws(seed);
            const amount = draws.below(200_000) - 50_000;
            const shares = Array.from({ length: 2 + draws.below(5) }, () => 1 + draws.below(3));
            const lines = shares.map((share, at) => ({ share, at }));
            return [
                () => allocate(dinero({ amount, currency: EUR }), shares).map((part) => toDecimal(part)),
                () => currency(amount, { fromCents: true }).multiply(1.19).distribute(shares.length),
                () => Big(amount).div(shares.length).round(2, Big.roundHalfEven).toFixed(2),
                () => new Decimal("1.035").pow(shares.length).times(amount).toFixed(4),
                () => zip(sortBy(lines, "share"), shares),
                () => merge(pick(lines[0], "share"), omit(lines[1], "share")),
            ];
        },
    },
} satisfies Probes;
