import type { Prepared } from "./prepared.js";
import type { Answer, Value } from "./types.js";

/** The three ways in which a submission ends. */
export type Ending<Response = Value> = Answer<Response> | NotApplied | OutcomeUnknown;

export type NotAppliedStatus =
    | "malformed" | "denied" | "invalid" | "conflict" | "expired" | "fault"
    | "refused" | "another_cluster" | "timeout" | "cancelled" | "closed" | "not_sent";

/** The base of this package's errors. */
export class AssizeError extends Error {
    override name = "AssizeError";
}

/** The event did not take effect, and never will. */
export class NotApplied extends AssizeError {
    override name = "NotApplied";

    constructor(readonly status: NotAppliedStatus, readonly detail: string, options?: ErrorOptions) {
        super(`the event was not applied (${status}): ${detail}`, options);
    }

    /** The call ended before the event left, so another try may succeed. */
    get unsent(): boolean {
        return ["timeout", "cancelled", "closed", "not_sent"].includes(this.status);
    }
}

/** The event may have taken effect, or may still. Submit `prepared` to find out: it never applies twice. */
export class OutcomeUnknown extends AssizeError {
    override name = "OutcomeUnknown";

    constructor(readonly prepared: Prepared, readonly detail: string, options?: ErrorOptions) {
        super(`the event may have taken effect; submit its prepared form to find out: ${detail}`, options);
    }
}

/** The server answered with an error. */
export class Refused extends AssizeError {
    override name = "Refused";

    /** `status` is that of HTTP. 401 and 403 mean that the caller lacks an identity or a right. */
    constructor(readonly status: number, readonly title: string, readonly detail: string) {
        super(detail === "" ? `${status} ${title}` : `${status} ${title}: ${detail}`);
    }
}

/** The cluster no longer keeps the outcomes after the cursor. */
export class OutcomesGone extends Refused {
    override name = "OutcomesGone";
}

/** An address, a cursor or a prepared event belongs to another cluster. */
export class AnotherCluster extends AssizeError {
    override name = "AnotherCluster";

    constructor(readonly expected: string, readonly found: string) {
        super(`expected the cluster ${expected}, but found ${found}; check the addresses`);
    }
}

/** No replica answered in time. `cause` is the last failure, if there was one. */
export class TimedOut extends AssizeError {
    override name = "TimedOut";

    constructor(timeoutMs: number, cause?: Error) {
        super(`no answer within ${timeoutMs} ms${cause ? `; the last failure was: ${cause.message}` : ""}`, { cause });
    }
}

/** The caller closed the client. */
export class Closed extends AssizeError {
    override name = "Closed";

    constructor() {
        super("the client is closed");
    }
}
