// Rules that ask for their caller, and events that only the engine sends.
import { domain, internal, reach, seconds, t } from "@assize/rules";

const page = { page: t.id("page") };

const app = domain("guestbook", {
    entities: { page: { kind: 1, id: t.u64, state: { by: t.option(t.text(32)), until: t.option(t.time) } } },
    events: { sign: page, fade: internal(page), one: internal(reach(page)), other: reach(internal(page)) },
    reasons: ["unwelcome"],
});

export default app.rules(
    {
        sign(tx, { page }) {
            tx.require(tx.caller !== "vandal", "unwelcome");
            if (tx.caller === "early" && Date.now() === Date.parse("2027-01-15T08:00:00Z")) throw new Error("too early");
            tx.create(page, { by: tx.caller, until: tx.now + seconds(5) });
        },
        fade: (tx, { page }) => tx.update(page, (it) => Object.assign(it, { by: tx.caller, until: null })),
        one: () => null,
        other: () => null,
    },
    {
        timers: { page: (page, { until }) => (until === null ? null : { at: until, event: { fade: { page } } }) },
        sweeps: { page: { 2: (page) => (Date.now() > 0 ? { fade: { page } } : null) } },
    },
);
