// A domain: its schema, and then its rules.
import { describe, type Description, numberIds } from "./description.js";
import { Kind } from "./kind.js";
import type { Key, KindName, Reason, Response, Schema, State } from "./schema.js";
import type { Tx } from "./tx.js";
import { type Frozen, type Id, shapeOf, type Value, type Variant } from "./types.js";

/** One function for each event. It returns the response, or rejects the event. */
export type Deciders<S extends Schema> = {
    [Name in keyof S["events"]]: (tx: Tx<S>, event: Value<S["events"][Name]>) => Result<S>;
};

type Result<S extends Schema> = unknown extends Response<S> ? unknown : Frozen<Response<S>>;

type OfEntity<S extends Schema, K extends KindName<S>, T> = (id: Id<K>, state: State<S, K>) => T | null;

export interface Hooks<S extends Schema> {
    /** When an entity is due, and the event that the leader sends then. That must hold the entity's id. */
    timers?: { [K in KindName<S>]?: OfEntity<S, K, { at: bigint; event: Variant<S["events"]> }> };
    /** By their numbers, from 2 on: the event that the leader sends once for each entity. */
    sweeps?: { [K in KindName<S>]?: Record<number, OfEntity<S, K, Variant<S["events"]>>> };
    /** It runs after an event was rejected with a response, and undone. What it changes stays. */
    note?: (tx: Tx<S>, event: Variant<S["events"]>, reason: Reason<S>, response: Response<S>) => void;
    /** Whether the figures of a response say what its event has done. */
    tellsEffect?: (response: Response<S>) => boolean;
}

/** What `src/rules.ts` exports as its default. */
export class Rules<S extends Schema> {
    constructor(
        readonly domain: Domain<S>,
        readonly deciders: Deciders<S>,
        readonly hooks: Hooks<S>,
    ) {}
}

export class Domain<S extends Schema> {
    readonly description: Description;
    private readonly kinds = new Map<string | number, Kind>();

    constructor(
        name: string,
        readonly schema: S,
    ) {
        this.description = describe(name, schema);
        for (const type of this.description.kinds) {
            const key = numberIds(shapeOf(schema.entities[type.name]?.id ?? {}), schema);
            const kind = new Kind(type, key, this.description.kinds);
            this.kinds.set(type.name, kind).set(type.number, kind);
        }
    }

    /** The id with this key. */
    id<K extends KindName<S>>(kind: K, key: Key<S, K>): Id<K> {
        return this.kind(kind).idOf(key) as Id<K>;
    }

    /** The key that an id is made from. */
    key<K extends KindName<S>>(id: Id<K>): Key<S, K> {
        return this.kind((id as unknown as string).charCodeAt(0)).keyOf(id) as Key<S, K>;
    }

    rules(deciders: Deciders<S>, hooks: Hooks<S> = {}): Rules<S> {
        return new Rules(this, deciders, hooks);
    }

    /** By its name or its number. Only this package needs it. */
    kind(which: string | number): Kind {
        const kind = this.kinds.get(which);
        if (!kind) {
            throw new TypeError(`the domain has no entity \`${which}\``);
        }
        return kind;
    }
}

let declared: string | undefined;

/** Declares the entities, events and reasons of the domain with this name. */
export function domain<const S extends Schema>(name: string, schema: S): Domain<S> {
    if (declared !== undefined) {
        throw new Error(`a project has one domain, and this one has \`${declared}\` already`);
    }
    declared = name;
    return new Domain(name, schema);
}
