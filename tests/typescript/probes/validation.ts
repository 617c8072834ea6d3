import * as v from "valibot";
import * as z from "zod";

import { Draws, type Probes } from "./draws.js";

const BY_ZOD = z.object({ mail: z.email(), day: z.iso.date(), amount: z.coerce.bigint().min(-5000n) });
const BY_VALIBOT = v.object({ mail: v.pipe(v.string(), v.email()), day: v.pipe(v.string(), v.isoDate()), amount: v.number() });

export default {
    validation: {
        count: 40,
        run(seed) {
            const draws = new Draws(seed);
            const order = {
                mail: draws.of(["pay@example.com", "pay@example", "p\u00e4y@example.com"]),
                day: draws.of(["2027-02-28", "2027-02-29", "2027-2-1"]),
                amount: draws.of([-5001, -5000, 0.5, "12", null]),
            };
            return [
                () => BY_ZOD.safeParse(order).error?.issues.map((issue) => issue.message),
                () => v.safeParse(BY_VALIBOT, order).issues?.map((issue) => issue.message),
            ];
        },
    },
} satisfies Probes;
