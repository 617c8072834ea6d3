// What an author declares of a domain, and the types that follow from that.
import type { Declared, Fields, Type, Value } from "./types.js";

export interface Schema {
    readonly entities: Readonly<Record<string, Entity>>;
    /** Their order gives their numbers, so append new ones. */
    readonly events: Fields;
    /** What every rule returns. Without it, a rule's result is dropped. */
    readonly response?: Declared;
    /** Why rules reject events. Append new ones. */
    readonly reasons: readonly string[];
    /** The domain's number, if not the hash of its name. */
    readonly id?: number;
    /** What one event may spend: 1 million, or up to 10 million. */
    readonly fuel?: number;
}

export interface Entity {
    /** From 1 to 127. It never changes. */
    readonly kind: number;
    /** `t.u64`, `t.text(N)`, or the fields of a key. */
    readonly id: Declared;
    readonly state: Fields;
    /** The first field of the key, or one number for all entities of the kind. */
    readonly partition?: string | number;
    /** The partition is what stands before the first `/` of a text id, or the upper half of a `t.u64`. */
    readonly partitioned?: boolean;
    /** JSON may leave out the first of the key's two fields where it is 0. */
    readonly firstIsOptional?: boolean;
    /** The field with the id of its owner, for `assizectl list --of`. */
    readonly owner?: string;
    /** Numbers of 128 bits take only the bytes that they need. */
    readonly compact?: boolean;
    /** Most of these entities never change. */
    readonly history?: boolean;
    /** A list enters each entity under several values. */
    readonly indexes?: Readonly<Record<string, Index | readonly Index[]>>;
}

export interface Index {
    /** Fields of the key or of the state. */
    readonly equal?: readonly string[];
    /** The same. `"-price"` puts the highest first. */
    readonly order?: readonly string[];
    /** It leaves out an entity that has `null` in a field of `equal`. */
    readonly sparse?: boolean;
    /** A new entry mostly comes last. */
    readonly appends?: boolean;
}

export type KindName<S extends Schema> = keyof S["entities"] & string;
export type State<S extends Schema, K extends KindName<S>> = Value<S["entities"][K]["state"]>;
export type Key<S extends Schema, K extends KindName<S>> = Value<S["entities"][K]["id"]>;
export type Response<S extends Schema> = S extends { response: infer R } ? Value<R> : unknown;
export type Reason<S extends Schema> = S["reasons"][number] | "not_found" | "exists" | "wrong_id" | "list_full";

export type IndexName<S extends Schema, K extends KindName<S>> = keyof S["entities"][K]["indexes"] & string;

type First<I> = I extends readonly [infer One, ...unknown[]] ? One : I;
type Unsigned<Name> = Name extends `-${infer Rest}` ? Rest : Name;
type AllFields<E extends Entity> = Value<E["state"]> & (E["id"] extends Type ? unknown : Value<E["id"]>);

/** Values for the fields that `equal` or `order` of an index names. */
export type IndexValues<E extends Entity, I extends keyof E["indexes"], Part extends "equal" | "order"> =
    First<E["indexes"][I]> extends Record<Part, readonly (infer Name)[]>
        ? Pick<AllFields<E>, Unsigned<Name> & keyof AllFields<E>>
        : Record<string, never>;
