// Calls to the outside. A call is an entity, and the engine keeps its field `progress` (`shards/typed/src/calls/`).
import { checkMembers } from "./description.js";
import type { Entity } from "./schema.js";
import { type Declared, type Fields, t, type Type, type Value } from "./types.js";

export interface Call extends Pick<Entity, "kind" | "id" | "partition" | "partitioned" | "firstIsOptional"> {
    /** The name of a section `[calls.NAME]` in the configuration of the replicas. */
    readonly to: string;
    /** What follows the URL of that section. */
    readonly path?: string;
    /** It is sent as JSON. */
    readonly body: Declared;
    /** It stays here, for the hook. That may use the entities whose ids it holds. */
    readonly keep?: Fields;
    /** The members of the response that the hook wants. Others are ignored. */
    readonly reply?: Declared;
    /** The hook may use any entity in the partitions of the call and of the ids in `keep`. */
    readonly reach?: boolean;
}

/** How a call has ended. It is `refused` only if no attempt can have taken effect. */
export type Answer<Reply> = { ok: Reply } | { refused: { status: number; text: string } };

export interface Progress<Reply> {
    key: string;
    phase: "waiting" | "sending" | "parked" | "answered";
    attempts: number;
    since: bigint;
    due: bigint;
    status: number;
    in_doubt: boolean;
    answer: Answer<Reply> | null;
}

type Reply<C extends Call> = C extends { reply: infer R } ? Value<R> : null;

type Called<C extends Call> = Pick<C, Extract<keyof C, keyof Entity>> & {
    readonly kind: number;
    readonly id: C["id"];
    readonly call: NonNullable<Entity["call"]>;
    readonly state: {
        body: C["body"];
        keep: C extends { keep: infer Keep extends Fields } ? Keep : Type<null, null>;
        progress: Type<Progress<Reply<C>> | null>;
    };
};

/** An entity that the cluster posts to a receiver, at least once and under one key. `tx.create` makes one. */
export function call<const C extends Call>(declared: C): Called<C> {
    const members = ["kind", "id", "to", "path", "body", "keep", "reply", "reach", "partition", "partitioned", "firstIsOptional"];
    checkMembers("a call", declared, members);
    const { to, path = "", body, keep = t.unit, reply = t.unit, reach = false, ...entity } = declared;
    const progress = t.option({
        key: t.uuid,
        phase: t.enum("waiting", "sending", "parked", "answered"),
        attempts: t.u16,
        since: t.time,
        due: t.time,
        status: t.u16,
        in_doubt: t.bool,
        answer: t.option(t.enum({ ok: reply, refused: { status: t.u16, text: t.text(100) } })),
    });
    return { ...entity, call: { to, path, reaches: reach }, state: { body, keep, progress } } as unknown as Called<C>;
}
