// From a schema to the description that the engine reads (`shards/typed/src/description.rs`). The engine checks it.
import type { Entity, Index, Schema } from "./schema.js";
import { type Field, fieldsOf, type Shape, shapeOf, Type } from "./types.js";

export interface Description {
    interface: 1;
    name: string;
    id: number;
    fuel: number;
    reaches: boolean;
    kinds: KindType[];
    events: (Field<number> & { reach?: number })[];
    response: Shape<number>;
    reasons: readonly string[];
}

export interface KindType {
    number: number;
    name: string;
    id: "number" | { text: number } | { key: Shape<number> };
    has_default: boolean;
    partitioned: boolean;
    partition?: number;
    compact: boolean;
    history: boolean;
    timer: boolean;
    fields: Field<number>[];
    owner?: number;
    indexes: IndexType[];
    sweeps: number[];
}

export interface IndexType {
    name: string;
    equal: IndexField[];
    order: IndexField[];
    appends: boolean;
}

export interface IndexField {
    name: string;
    of_key: boolean;
    at: number;
    needed: boolean;
    descends: boolean;
}

/** It has no timers and no sweeps yet, because those come with the rules. */
export function describe(name: string, schema: Schema): Description {
    checkMembers("the domain", schema, ["entities", "events", "response", "reasons", "id", "fuel"]);
    const events = numberFields(fieldsOf(schema.events), schema).map((event) => {
        const declared = schema.events[event.name];
        return { ...event, reach: declared instanceof Type ? declared.marks.reach : undefined };
    });
    return {
        interface: 1,
        name,
        id: schema.id ?? numberOfDomain(name),
        fuel: schema.fuel ?? 1_000_000,
        reaches: events.some((event) => event.reach !== undefined),
        kinds: Object.entries(schema.entities)
            .map(([kind, entity]) => describeKind(kind, entity, schema))
            .sort((one, other) => one.number - other.number),
        events,
        response: schema.response ? numberIds(shapeOf(schema.response), schema) : "unit",
        reasons: schema.reasons,
    };
}

/** TypeScript lets a misspelt member pass here, and most of them cannot be added once entities are stored. */
export function checkMembers(subject: string, given: object, known: string[]): void {
    const unknown = Object.keys(given).find((member) => !known.includes(member));
    if (unknown !== undefined) {
        throw new TypeError(`${subject} cannot have \`${unknown}\`; expected one of: ${known.join(", ")}`);
    }
}

/** FNV-1a, as in Rust. */
function numberOfDomain(name: string): number {
    let hash = 0x811c9dc5;
    for (const letter of name) {
        hash = Math.imul(hash ^ letter.charCodeAt(0), 0x01000193) >>> 0;
    }
    return 256 + (hash % (65536 - 256));
}

const ENTITY_MEMBERS = ["kind", "id", "state", "partition", "partitioned", "firstIsOptional", "owner", "compact", "history", "indexes"];

function describeKind(name: string, entity: Entity, schema: Schema): KindType {
    checkMembers(`the entity \`${name}\``, entity, ENTITY_MEMBERS);
    if (!Number.isInteger(entity.kind) || entity.kind < 1 || entity.kind > 127) {
        throw new RangeError(`the entity \`${name}\` needs a \`kind\` from 1 to 127`);
    }
    const key = entity.id instanceof Type ? [] : fieldsOf(entity.id);
    const fields = fieldsOf(entity.state);
    if (typeof entity.partition === "string" && entity.partition !== key[0]?.name) {
        throw new TypeError(`the partition of \`${name}\` must be the first field of its key, or a number`);
    }
    const twice = key.find((field) => field.name in entity.state);
    if (twice) {
        throw new TypeError(`\`${name}\` has the field \`${twice.name}\` in its key and in its state: rename one`);
    }
    return {
        number: entity.kind,
        name,
        id: describeId(name, entity),
        has_default: entity.firstIsOptional ?? false,
        partitioned: entity.partitioned === true || entity.partition !== undefined,
        partition: typeof entity.partition === "number" ? entity.partition : undefined,
        compact: entity.compact ?? false,
        history: entity.history ?? false,
        timer: false,
        fields: numberFields(fields, schema),
        owner: entity.owner === undefined ? undefined : placeOf(entity.owner, fields, `the owner of \`${name}\``),
        indexes: Object.entries(entity.indexes ?? {}).flatMap(([index, declared]) =>
            [declared].flat().map((one) => describeIndex(index, one, key, fields)),
        ),
        sweeps: [],
    };
}

function describeId(name: string, { id, partition }: Entity): KindType["id"] {
    if (id instanceof Type && partition === undefined && typeof id.shape === "object") {
        if ("text" in id.shape) return id.shape;
        if ("unsigned" in id.shape && id.shape.unsigned === 64) return "number";
    }
    const parts = (id instanceof Type ? [id] : Object.values(id)).map(shapeOf).map((part) => {
        if (part === "time" || part === "uuid") return part;
        if (typeof part === "object" && ("unsigned" in part || "signed" in part || "text" in part || "label" in part)) return part;
        throw new TypeError(`the key of \`${name}\` may have only whole numbers, times, UUIDs, texts and labels`);
    });
    const [first, second] = parts;
    return { key: first && !second ? first : { tuple: parts } };
}

function describeIndex(name: string, index: Index, key: Field[], state: Field[]): IndexType {
    checkMembers(`the index \`${name}\``, index, ["equal", "order", "sparse", "appends"]);
    const all = [...key, ...state];
    const field = (named: string, isSparse: boolean, descends: boolean): IndexField => {
        const at = placeOf(named, all, `the index \`${name}\``);
        const holds = all[at]?.holds;
        const needed = isSparse && typeof holds === "object" && "option" in holds;
        return { name: named, of_key: at < key.length, at: at < key.length ? at : at - key.length, needed, descends };
    };
    return {
        name,
        equal: (index.equal ?? []).map((named) => field(named, index.sparse ?? false, false)),
        order: (index.order ?? []).map((named) => field(named.replace(/^-/, ""), false, named.startsWith("-"))),
        appends: index.appends ?? false,
    };
}

function placeOf(name: string, fields: Field[], subject: string): number {
    const at = fields.findIndex((field) => field.name === name);
    if (at < 0) {
        throw new TypeError(`${subject} names the field \`${name}\`, which its entity lacks`);
    }
    return at;
}

function numberFields(fields: Field[], schema: Schema): Field<number>[] {
    return fields.map((field) => ({ ...field, holds: numberIds(field.holds, schema) }));
}

/** Puts the numbers of kinds in the place of their names. */
export function numberIds(shape: Shape, schema: Schema): Shape<number> {
    if (typeof shape === "string") return shape;
    if ("option" in shape) {
        if (shape.option === "unit" || (typeof shape.option === "object" && "option" in shape.option)) {
            throw new TypeError("an option cannot hold `null`: t.added is an option already");
        }
        return { option: numberIds(shape.option, schema) };
    }
    if ("list" in shape) return { list: [numberIds(shape.list[0], schema), shape.list[1]] };
    if ("array" in shape) return { array: [numberIds(shape.array[0], schema), shape.array[1]] };
    if ("tuple" in shape) return { tuple: shape.tuple.map((part) => numberIds(part, schema)) };
    if ("struct" in shape) return { struct: numberFields(shape.struct, schema) };
    if ("enum" in shape) return { enum: numberFields(shape.enum, schema) };
    if (!("id" in shape)) return shape;
    const entity = schema.entities[shape.id];
    if (!entity) {
        throw new TypeError(`t.id("${shape.id}") names no entity; the domain has: ${Object.keys(schema.entities).join(", ")}`);
    }
    return { id: entity.kind };
}
