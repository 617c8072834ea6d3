import { Call } from "./call.js";
import type { Cluster } from "./cluster.js";
import { Courier } from "./courier.js";
import { type Ending, NotApplied, OutcomeUnknown } from "./errors.js";
import { type Limits, Scope } from "./failover.js";
import type { Draft } from "./prepared.js";
import { onAbort } from "./waiting.js";

/** A longer call goes in several requests, so that each fits into one attempt. */
const REQUEST_EVENTS_MAX = 1000;

/** Submits events in their order. An entry that is `NotApplied` already keeps its place among the endings. */
export async function submitInOrder(cluster: Cluster, events: readonly (Draft | NotApplied)[], limits: Limits): Promise<Ending[]> {
    const endings = new Array<Ending>(events.length);
    const open = new Set<Call>();
    events.forEach((event, index) => {
        if (event instanceof NotApplied) {
            endings[index] = event;
            return;
        }
        const call = new Call(event, (ending) => {
            endings[index] = ending;
            open.delete(call);
        });
        open.add(call);
    });

    const scope = new Scope(cluster, limits);
    const courier = new Courier(cluster, "entities", REQUEST_EVENTS_MAX);
    let current = courier.load(open);
    onAbort(scope.signal, () => {
        for (const call of current) {
            if (limits.signal?.aborted) call.cancel(scope.signal.reason);
            else call.fail(scope.signal.reason);
        }
    });
    try {
        await cluster.gate.run(scope.signal, async () => {
            while (current.length > 0 && !scope.signal.aborted) {
                if (!(await courier.deliver(current))) break;
                // An unknown event may still take effect, and a later one must not overtake it.
                if (current.some((call) => call.ending instanceof OutcomeUnknown)) break;
                if (current.some((call) => call.ending)) scope.restartTimer();
                current = courier.load(open);
            }
        });
    } catch (error) {
        if (!scope.signal.aborted) throw error;
    } finally {
        scope.end();
    }
    for (const call of open) call.giveUp("not_sent", "an earlier event got no answer");
    return endings;
}
