import type { Clock, Stamp } from "./clock.js";
import { isDenial } from "./cluster.js";
import { AnotherCluster, Closed, type Ending, NotApplied, type NotAppliedStatus, OutcomeUnknown, Refused, TimedOut } from "./errors.js";
import { printable, revive } from "./json.js";
import { type Draft, NO_STAMP, Prepared, type Reader } from "./prepared.js";
import type { Value } from "./types.js";

/** What the server says of one event in an array. */
export interface Reply {
    readonly status: string;
    readonly key?: string;
    readonly detail?: string;
    readonly reason?: number;
    readonly reason_name?: string;
    readonly reason_text?: string;
    readonly response?: unknown;
    readonly responses?: unknown[];
    readonly failed?: number;
}

/** What `since` and `deadline` add to an event's JSON. */
const TIMES_BYTES = 88;

/** One submission on its way to an ending. It holds the doubt: whether some copy may take effect. */
export class Call {
    /** About how many bytes the event takes in a request. */
    readonly bytes: number;
    ending: Ending | undefined;
    /** Tells the request that carries the call when the call ends. */
    carrier: { release(): void } | undefined;
    readonly #draft: Draft;
    readonly #onEnd: (ending: Ending) => void;
    #stamp: Stamp | undefined;
    /** The copies that may have left, without those that the server turned down. */
    #copies = 0;
    /** An earlier run of the caller may have sent it. A verdict on the event itself ends that doubt. */
    #hasOwnKey: boolean;

    constructor(event: Draft | Prepared, onEnd: (ending: Ending) => void) {
        this.#draft = event;
        this.#onEnd = onEnd;
        this.bytes = Buffer.byteLength(event.json) + TIMES_BYTES;
        this.#hasOwnKey = !this.#draft.isNew;
        if (event instanceof Prepared && event.cluster !== "") {
            this.#stamp = event;
            // Somebody may have sent it before.
            this.#copies = 1;
        }
    }

    /** Ends the call if another cluster prepared its event. */
    checkCluster(id: string): void {
        if (this.#stamp && this.#stamp.cluster !== id) this.fail(new AnotherCluster(this.#stamp.cluster, id));
    }

    /** Returns a JSON array with one more copy of each call. A call's first copy fixes its times. */
    static send(calls: readonly Call[], now: Stamp): string {
        const opening = ({ since, deadline }: Stamp): string => JSON.stringify({ since, deadline }).replace("}", ",");
        const openingNow = opening(now);
        const copies = calls.map((call) => {
            call.#stamp ??= now;
            call.#copies++;
            return (call.#stamp === now ? openingNow : opening(call.#stamp)) + call.#draft.json.slice(1);
        });
        return `[${copies.join(",")}]`;
    }

    /** Notes that the last copy had no effect. This says nothing of earlier ones. */
    turnedDown(): void {
        this.#copies--;
    }

    /** Ends the call, unless the reply asks for another copy. */
    hear(reply: Reply, clock: Clock): void {
        const { status } = reply;
        const { read } = this.#draft;
        switch (status) {
            case "applied":
            case "rejected":
                this.#end(printable({
                    applied: status === "applied",
                    reason: reply.reason,
                    reasonName: reply.reason_name,
                    reasonText: reply.reason_text,
                    response: typed(Array.isArray(read) ? read[reply.failed ?? -1] : read, reply.response),
                    responses: reply.responses?.map((each, index) => typed(Array.isArray(read) ? read[index] : undefined, each)),
                    failed: reply.failed,
                    key: reply.key,
                }));
                break;
            case "fault":
            case "expired":
                this.#end(new NotApplied(status, reply.detail ?? reply.reason_text ?? DETAILS[status]));
                break;
            case "conflict":
            case "invalid":
            case "malformed":
            case "denied":
                this.turnedDown();
                this.#hasOwnKey &&= status === "denied";
                this.giveUp(status, reply.detail ?? reply.reason_text ?? DETAILS[status]);
                break;
            case "full":
                break;
            default:
                // A status from a later version proves as little as `unknown`.
                if (this.#stamp && clock.hasPassed(this.#stamp.deadline)) this.giveUp("timeout", "its deadline passed without an answer");
        }
    }

    fail(cause: unknown): void {
        this.giveUp(statusOf(cause), describe(cause), { cause });
    }

    cancel(cause: unknown): void {
        this.giveUp("cancelled", describe(cause), { cause });
    }

    /** Ends the call without a word from the log. */
    giveUp(status: NotAppliedStatus, detail: string, options?: ErrorOptions): void {
        if (this.ending) return;
        if (!this.#hasOwnKey && this.#copies === 0) this.#end(new NotApplied(status, detail, options));
        else this.#end(new OutcomeUnknown(new Prepared(this.#draft, this.#stamp ?? NO_STAMP), detail, options));
    }

    #end(ending: Ending): void {
        if (this.ending) return;
        this.ending = ending;
        this.carrier?.release();
        this.#onEnd(ending);
    }
}

const DETAILS = {
    fault: "the domain's logic failed on it",
    expired: "its deadline passed",
    conflict: "its key is in use for another event or identity",
    invalid: "its domain cannot read it",
    malformed: "the server cannot read it",
    denied: "the identity may not submit it",
};

function typed(read: Reader, json: unknown): Value {
    const plain = revive(json);
    try {
        return printable(read ? (read(plain) as Value) : plain);
    } catch {
        // The domain is newer than the generated file. The caller must still hear that the event took effect.
        return printable(plain);
    }
}

export function describe(cause: unknown): string {
    return cause instanceof Error ? cause.message : String(cause);
}

/** Whether the server could not take the body. It may take a part of it. */
export function isBadBody(failure: unknown): boolean {
    return failure instanceof Refused && (failure.status === 400 || failure.status === 413);
}

function statusOf(cause: unknown): NotAppliedStatus {
    if (cause instanceof TimedOut) return "timeout";
    if (cause instanceof Closed) return "closed";
    if (cause instanceof AnotherCluster) return "another_cluster";
    if (isDenial(cause)) return "denied";
    return isBadBody(cause) ? "malformed" : "refused";
}
