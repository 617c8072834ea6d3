import { domain, t } from "@assize/rules";

import { type Probes, resultsOf } from "./draws.js";

/** Rules that answer with the results of a probe. */
export function rulesFor(probes: Probes) {
    const app = domain("probes", {
        entities: { probe: { kind: 1, id: t.u64, state: { unused: t.bool } } },
        events: { run: { probe: t.id("probe"), name: t.text(20), seed: t.u32 } },
        response: t.text(900),
        reasons: [],
        fuel: 10_000_000,
    });
    return app.rules({ run: (_, { name, seed }) => resultsOf(probes[name]?.run(seed) ?? []).join("\n") });
}
