// The builders of types. One declaration gives the engine its description, and the editor its types.

/** What a value is, in the form of the description. An id still names its kind in words here. */
export type Shape<Kind = string> =
    | "unit"
    | "bool"
    | "time"
    | "uuid"
    | { unsigned: number }
    | { signed: number }
    | { decimal: number }
    | { text: number }
    | { label: number }
    | { id: Kind }
    | { option: Shape<Kind> }
    | { list: [Shape<Kind>, number] }
    | { array: [Shape<Kind>, number] }
    | { tuple: Shape<Kind>[] }
    | { struct: Field<Kind>[] }
    | { enum: Field<Kind>[] };

export interface Field<Kind = string> {
    name: string;
    holds: Shape<Kind>;
    added?: boolean;
}

interface Marks {
    added?: boolean;
    /** Of an event: the KiB that its changes may take. A query has 0. */
    reach?: number;
}

declare const values: unique symbol;

/** A type whose values are `Inside` in the rules, and `Outside` in a test. */
export class Type<Inside = unknown, Outside = unknown> {
    declare readonly [values]: { inside: Inside; outside: Outside };

    constructor(
        readonly shape: Shape,
        readonly marks: Marks = {},
    ) {}
}

/** A type, or the fields of a struct. Their order is that of the stored bytes. */
export type Declared = Type | Fields;

export interface Fields {
    readonly [name: string]: Declared;
}

/** The values of a type, as the rules have them. */
export type Value<D> = D extends Type<infer Inside> ? Inside : { -readonly [Name in keyof D]: Value<D[Name]> };

/** The same as a test has them: ids, times and decimals are texts, and an option may be left out. */
export type Sent<D> = D extends Type<unknown, infer Outside> ? Outside : Loose<{ -readonly [Name in keyof D]: Sent<D[Name]> }>;

type Loose<T> = { [Name in keyof T as null extends T[Name] ? never : Name]: T[Name] } & {
    [Name in keyof T as null extends T[Name] ? Name : never]?: T[Name];
};

export type Variant<F> = { [Name in keyof F]: F[Name] extends Type<null> ? Name : Record<Name, Value<F[Name]>> }[keyof F];
export type SentVariant<F> = { [Name in keyof F]: F[Name] extends Type<null> ? Name : Record<Name, Sent<F[Name]>> }[keyof F];

declare const kindOfId: unique symbol;

/** The id of an entity of this kind. `===` compares two, and a `Map` takes them as keys. */
export interface Id<Kind extends PropertyKey = string> {
    readonly [kindOfId]: Kind;
}

/** A copy of a state. Changing it would store nothing, so the editor forbids that. */
export type Frozen<T> = T extends Id ? T : { readonly [Name in keyof T]: Frozen<T[Name]> };

export function shapeOf(declared: Declared): Shape {
    return declared instanceof Type ? declared.shape : { struct: fieldsOf(declared) };
}

export function fieldsOf(fields: Fields): Field[] {
    return Object.entries(fields).map(([name, declared]: [string, unknown]) => {
        // JavaScript moves names that are numbers to the front, and the order is that of the bytes.
        if (/^\d/.test(name)) {
            throw new TypeError(`\`${name}\` cannot name a field or a variant: begin it with a letter`);
        }
        if (typeof declared !== "object" || declared === null) {
            throw new TypeError(`\`${name}\` needs a type, such as t.u64 or t.text(40)`);
        }
        return { name, holds: shapeOf(declared as Declared), added: declared instanceof Type ? declared.marks.added : undefined };
    });
}

function enumOf<const Names extends string>(...names: Names[]): Type<Names, Names>;
function enumOf<const F extends Fields>(variants: F): Type<Variant<F>, SentVariant<F>>;
function enumOf(...variants: (string | Fields)[]): Type {
    return new Type({ enum: variants.flatMap((it) => fieldsOf(typeof it === "string" ? { [it]: new Type("unit") } : it)) });
}

/** The types of fields. */
export const t = {
    /** A variant or an event that holds nothing. */
    unit: new Type<null, null>("unit"),
    bool: new Type<boolean, boolean>("bool"),
    u8: new Type<number, number>({ unsigned: 8 }),
    u16: new Type<number, number>({ unsigned: 16 }),
    u32: new Type<number, number>({ unsigned: 32 }),
    u64: new Type<bigint, bigint>({ unsigned: 64 }),
    u128: new Type<bigint, bigint>({ unsigned: 128 }),
    i8: new Type<number, number>({ signed: 8 }),
    i16: new Type<number, number>({ signed: 16 }),
    i32: new Type<number, number>({ signed: 32 }),
    i64: new Type<bigint, bigint>({ signed: 64 }),
    i128: new Type<bigint, bigint>({ signed: 128 }),
    /** Nanoseconds since 1970. */
    time: new Type<bigint, string>("time"),
    uuid: new Type<string, string>("uuid"),
    /** The rules count its smallest units: with 2 digits, "12.50" is 1250n. */
    decimal: (digits: number): Type<bigint, string> => new Type({ decimal: digits }),
    /** A text of at most so many bytes of UTF-8. */
    text: (bytes: number): Type<string, string> => new Type({ text: bytes }),
    /** A UUID in 17 bytes, or any other text of at most so many. */
    label: (bytes: number): Type<string, string> => new Type({ label: bytes }),
    id: <const Kind extends string>(kind: Kind): Type<Id<Kind>, string> => new Type({ id: kind }),
    option: <const D extends Declared>(of: D): Type<Value<D> | null, Sent<D> | null> => new Type({ option: shapeOf(of) }),
    /** An option that a later version has appended. Older states and events have `null` there. */
    added: <const D extends Declared>(of: D): Type<Value<D> | null, Sent<D> | null> => new Type({ option: shapeOf(of) }, { added: true }),
    list: <const D extends Declared>(of: D, most: number): Type<Value<D>[], Sent<D>[]> => new Type({ list: [shapeOf(of), most] }),
    array: <const D extends Declared>(of: D, count: number): Type<Value<D>[], Sent<D>[]> => new Type({ array: [shapeOf(of), count] }),
    tuple: <const D extends Declared[]>(...of: D): Type<Value<D>, { [At in keyof D]: Sent<D[At]> }> => new Type({ tuple: of.map(shapeOf) }),
    /** One of these names, or one of these variants: `"open"` if it holds nothing, and else `{ paid: … }`. */
    enum: enumOf,
};

/** An event that may use any entity in the partitions of its ids. Its changed states take at most so many KiB. */
export function reach<const D extends Declared>(holds: D, { kib } = { kib: 8 }): Type<Value<D>, Sent<D>> {
    if (!Number.isInteger(kib) || kib < 1 || kib > 60) {
        throw new RangeError("`kib` must be a whole number from 1 to 60");
    }
    return new Type(shapeOf(holds), { reach: kib });
}

/** An event that reaches, and changes nothing. */
export function query<const D extends Declared>(holds: D): Type<Value<D>, Sent<D>> {
    return new Type(shapeOf(holds), { reach: 0 });
}
