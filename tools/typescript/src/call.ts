// Calls to the outside. A call is an entity, and the engine keeps its field `progress` (`shards/typed/src/calls/`).
import { layout, type Layout } from "./changes.js";
import { checkMembers } from "./description.js";
import type { Entity } from "./schema.js";
import { type Declared, type Fields, type Frozen, t, type Type, type Value } from "./types.js";

export interface Call extends Pick<Entity, "kind" | "id" | "partition" | "partitioned" | "firstIsOptional" | "was"> {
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
    /** From 2 on, once `body`, `keep` or `reply` has changed its bytes. `from` adds the function for open calls. */
    readonly layout?: number;
}

/** The parts of a call that its author gives. */
type Given = Pick<Call, "body" | "keep">;

type Former = Pick<Call, keyof Given | "reply">;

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
    /** Adds a function that makes the call of an earlier layout. Its progress stays. `reply` may be left out. */
    from<const Old extends Former>(
        number: number,
        former: Old,
        migrate: (old: Value<Omit<Old, "reply">>) => Frozen<Value<Pick<C, Extract<keyof C, keyof Given>>>>,
    ): Called<C>;
};

/** An entity that the cluster posts to a receiver, at least once and under one key. `tx.create` makes one. */
export function call<const C extends Call>(declared: C): Called<C> {
    const ofEntity = ["kind", "id", "partition", "partitioned", "firstIsOptional", "was"];
    checkMembers("a call", declared, [...ofEntity, "to", "path", "body", "keep", "reply", "reach", "layout"]);
    const { to, path = "", body, keep = t.unit, reply = t.unit, reach = false, layout: number, ...entity } = declared;
    const progress = progressWith(reply);
    const withState = (state: Declared): Called<C> => {
        const from = (earlier: number, former: Former, migrate: (old: object) => object): Called<C> => {
            if (number === undefined) {
                throw new TypeError("a call that has `from` needs `layout: 2`");
            }
            const fields = { body: former.body, keep: former.keep ?? t.unit, progress: progressWith(former.reply ?? reply) };
            const withProgress = (old: { progress: unknown }): never => ({ ...migrate(old), progress: old.progress }) as never;
            return withState((state as Layout<Fields>).from(earlier, fields, withProgress));
        };
        // As a prototype, `from` is no member of the entity.
        return Object.assign(Object.create({ from }) as Called<C>, entity, { call: { to, path, reaches: reach }, state });
    };
    return withState(number === undefined ? { body, keep, progress } : layout(number, { body, keep, progress }));
}

function progressWith(reply: Declared): Type {
    return t.option({
        key: t.uuid,
        phase: t.enum("waiting", "sending", "parked", "answered"),
        attempts: t.u16,
        since: t.time,
        due: t.time,
        status: t.u16,
        in_doubt: t.bool,
        answer: t.option(t.enum({ ok: reply, refused: { status: t.u16, text: t.text(100) } })),
    });
}
