// What a rule reads and changes entities with.
import type { Domain } from "./domain.js";
import type { IndexCodecs } from "./kind.js";
import { type Bytes, type Codec, Form, native } from "./native.js";
import type { IndexName, IndexValues, KindName, Reason, Response, Schema, State } from "./schema.js";
import type { Frozen, Id } from "./types.js";

/** Rules throw this to reject their event. It is no `Error`, whose stack would cost more than the rule. */
export class Rejection {
    constructor(
        readonly reason: string,
        /** With a response, the engine calls the domain's `note`. */
        readonly response?: unknown,
    ) {}
}

/** The reasons that every domain has. */
export const OWN_REASONS = { not_found: 257, exists: 258, wrong_id: 260, list_full: 261 };

export type Attempted<T, R> = { ok: true; value: T } | { ok: false; reason: R };

/** Bounds follow the order of the index, and each names all fields of its `order`. */
export interface Range<Order> {
    from?: Order;
    after?: Order;
    through?: Order;
    before?: Order;
    /** It begins at the end of the range. */
    reverse?: boolean;
}

/** A function that returned a new state would store nothing, so its type forbids that. */
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type
type NoObject = void | null | boolean | number | bigint | string | Id;

export class Tx<S extends Schema> {
    /** The event's time, in nanoseconds since 1970. */
    readonly now: bigint = 0n;
    private changes = 0;

    constructor(private readonly domain: Domain<S>) {}

    /** A copy of the state, or `null` if the entity is absent. */
    find<K extends KindName<S>>(id: Id<K>): Frozen<State<S, K>> | null {
        return native.find(id) as Frozen<State<S, K>> | null;
    }

    /** The same. It rejects the event as `not_found` if the entity is absent. */
    get<K extends KindName<S>>(id: Id<K>): Frozen<State<S, K>> {
        return (native.find(id) ?? this.reject("not_found")) as Frozen<State<S, K>>;
    }

    /** Returns the state. It rejects the event as `exists` if the entity does. */
    create<K extends KindName<S>>(id: Id<K>, state: NoInfer<Frozen<State<S, K>>>): Frozen<State<S, K>> {
        const refused = native.create(id, state);
        this.changes++;
        return refused === 0 ? state : this.reject(refused === OWN_REASONS.exists ? "exists" : "wrong_id");
    }

    /** Lets `change` assign to the fields of the state, stores that, and returns it. */
    update<K extends KindName<S>>(id: Id<K>, change: (state: State<S, K>) => NoObject): Frozen<State<S, K>> {
        const state = native.find(id) ?? this.reject("not_found");
        const changes = this.changes;
        change(state as State<S, K>);
        if (this.changes++ !== changes) {
            throw new Error("the function of `update` has changed an entity by `tx`: do that before the update, or behind it");
        }
        native.put(id, state);
        return state as Frozen<State<S, K>>;
    }

    /** Returns the last state. */
    remove<K extends KindName<S>>(id: Id<K>): Frozen<State<S, K>> {
        const state = this.get(id);
        native.remove();
        this.changes++;
        return state;
    }

    /** Rejects the event, which undoes its changes. A response needs an event that reaches. */
    reject(reason: Reason<S>, response?: Frozen<Response<S>>): never {
        // eslint-disable-next-line @typescript-eslint/only-throw-error
        throw new Rejection(reason, response);
    }

    /** Rejects the event unless the condition holds. */
    require(condition: boolean, reason: Reason<S>): void {
        if (!condition) {
            this.reject(reason);
        }
    }

    /** If these rules reject, only their own changes are undone, and the event goes on. It must reach. */
    attempt<T>(rules: () => T): Attempted<T, Reason<S>> {
        const mark = native.mark();
        try {
            return { ok: true, value: rules() };
        } catch (thrown) {
            if (!(thrown instanceof Rejection)) {
                throw thrown;
            }
            native.undo(mark);
            return { ok: false, reason: thrown.reason };
        }
    }

    /** Whether the entity was there before the event and its transaction. */
    existed(id: Id<KindName<S>>): boolean {
        return native.existed(id);
    }

    /** Says that the rules will use this entity, so that several come from the disk at once. */
    expect(id: Id<KindName<S>>): void {
        native.expect(id);
    }

    /** Whether the event may still change one entity of each of these kinds. */
    fits(...kinds: KindName<S>[]): boolean {
        const bytes = kinds.reduce((sum, kind) => sum + this.domain.kind(kind).stateBytes, 0);
        return native.fits(kinds.length, bytes);
    }

    /** The ids that have these values in an index, in its order. The rules may change entities meanwhile. */
    scan<K extends KindName<S>, I extends IndexName<S, K>>(
        kind: K,
        index: I,
        equal: IndexValues<S["entities"][K], I, "equal">,
        range: Range<IndexValues<S["entities"][K], I, "order">> = {},
    ): Iterable<Id<K>> {
        const { type, id, indexes } = this.domain.kind(kind);
        const codecs = indexes.get(index);
        if (!codecs) {
            throw new TypeError(`\`${kind}\` has no index \`${index}\``);
        }
        const bounds = bound(codecs, range.from, range.after) + bound(codecs, range.through, range.before);
        const request = codecs.name + native.encode(codecs.equal, Form.Stored, equal) + bounds;
        return { [Symbol.iterator]: () => ids(native.scan(type.number, request), range.reverse ?? false, id) as Iterator<Id<K>> };
    }
}

function bound({ order }: IndexCodecs, included: unknown, excluded: unknown): Bytes {
    if (included && excluded) {
        throw new TypeError("a range has either `from` or `after`, and either `through` or `before`");
    }
    if (included) return "\x01" + native.encode(order, Form.Stored, included);
    if (excluded) return "\x02" + native.encode(order, Form.Stored, excluded);
    return "\0";
}

function ids(scan: number, reverse: boolean, id: Codec): Iterator<Id, null> {
    return {
        next: () => {
            const value = native.next(scan, reverse, id);
            return value === null ? { done: true, value } : { done: false, value };
        },
    };
}
