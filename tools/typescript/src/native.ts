// The functions of the interpreter (`../interpreter/native.c`). Most pass a call on to the import of the same name.
import type { Id, Shape } from "./types.js";

/** A string with one character for each byte. */
export type Bytes = string;

/** A shape in the interpreter's memory. */
export type Codec = number;

export const enum Form {
    Stored,
    InEvent,
    Compact,
}

const enum Sort {
    Unit,
    Bool,
    Unsigned,
    Signed,
    Uuid,
    Text,
    Label,
    Id,
    Option,
    List,
    Array,
    Tuple,
    Struct,
    Enum,
}

/** A code without an output, an output with the code 0, or both. */
export type Returned = number | Bytes | { code: number; output: Bytes };

export interface Exports {
    description: string;
    apply: (input: Bytes, now: bigint) => Returned;
    note: (input: Bytes, now: bigint) => Returned;
    due: (input: Bytes) => Returned;
    sweep: (input: Bytes, number: bigint) => Returned;
    effect: (input: Bytes) => Returned;
}

interface Native {
    shape(sort: Sort, size: number, parts: Codec[], names: string[]): Codec;
    /** `key` is 0 for a kind without one. */
    kind(number: number, key: Codec, state: Codec, form: Form): void;
    encode(codec: Codec, form: Form, value: unknown): Bytes;
    /** `undefined` if no such value begins at `from`, or if anything follows an event. */
    decode(codec: Codec, form: Form, bytes: Bytes, from: number): unknown;
    /** The state, or `null`. */
    find(id: Id): unknown;
    put(id: Id, state: unknown): void;
    create(id: Id, state: unknown): number;
    /** Removes the entity of the last `find`. */
    remove(): void;
    existed(id: Id): boolean;
    expect(id: Id): void;
    fits(entities: number, bytes: number): boolean;
    scan(kind: number, request: Bytes): number;
    next(scan: number, reverse: boolean, id: Codec): Id | null;
    mark(): number;
    undo(mark: number): void;
    fail(text: string): never;
    log(text: string): void;
    /** The script sets these two, and the interpreter calls them. */
    failBy: (error: unknown) => never;
    exports: Exports;
}

const given = (globalThis as { assizeNative?: Native }).assizeNative;
if (!given) {
    throw new Error("rules run only in the engine: in a test, use `import type` for them, and `sandbox` to run them");
}
export const native: Native = given;

export function codecOf(shape: Shape<number>): Codec {
    const make = (sort: Sort, size = 0, parts: Shape<number>[] = [], names: string[] = []): Codec =>
        native.shape(sort, size, parts.map(codecOf), names);
    if (shape === "unit") return make(Sort.Unit);
    if (shape === "bool") return make(Sort.Bool, 1);
    if (shape === "time") return make(Sort.Unsigned, 8);
    if (shape === "uuid") return make(Sort.Uuid, 16);
    if ("unsigned" in shape) return make(Sort.Unsigned, shape.unsigned / 8);
    if ("signed" in shape) return make(Sort.Signed, shape.signed / 8);
    if ("decimal" in shape) return make(Sort.Signed, 8);
    if ("text" in shape) return make(Sort.Text, shape.text);
    if ("label" in shape) return make(Sort.Label, shape.label);
    if ("id" in shape) return make(Sort.Id, shape.id);
    if ("option" in shape) return make(Sort.Option, 0, [shape.option]);
    if ("list" in shape) return make(Sort.List, shape.list[1], [shape.list[0]]);
    if ("array" in shape) return make(Sort.Array, shape.array[1], [shape.array[0]]);
    if ("tuple" in shape) return make(Sort.Tuple, shape.tuple.length, shape.tuple);
    const fields = "struct" in shape ? shape.struct : shape.enum;
    const parts = fields.map((field) => field.holds);
    const names = fields.map((field) => field.name);
    return make("struct" in shape ? Sort.Struct : Sort.Enum, fields.filter((field) => !field.added).length, parts, names);
}
