// One kind of entity in the interpreter: its ids, its states and its indexes, as `typed-bytes.md` lays them out.
import type { IndexField, KindType } from "./description.js";
import { type Bytes, type Codec, codecOf, Form, native } from "./native.js";
import type { Field, Id, Shape } from "./types.js";

/** The engine's name for an entity. Its last byte is the kind, and says whether the others are a hash. */
export const NAME_BYTES = 16;
export const HASHED = 0x80;
const SHORT_BYTES_MAX = 15;
const PARTITION_BYTES = 4;

export interface IndexCodecs {
    /** How a request for a scan begins. */
    name: Bytes;
    equal: Codec;
    order: Codec;
}

export class Kind {
    readonly id: Codec;
    readonly indexes = new Map<string, IndexCodecs>();
    /** Its largest state, with the key or the text that a hashed name needs there. */
    readonly stateBytes: number;
    private readonly key: Codec;
    private readonly state: Codec;
    private readonly form: Form;
    private readonly tag: Bytes;
    /** Where its name has its key, unless that is hashed. */
    private readonly keyAt: number;

    /** `key` is its id as the author has declared it, with the names of the fields. */
    constructor(
        readonly type: KindType,
        key: Shape<number>,
        all: KindType[],
    ) {
        const keyFields = typeof key === "object" && "struct" in key ? key.struct : [];
        const stored = storedKey(type);
        this.id = codecOf({ id: type.number });
        this.key = codecOf(key);
        this.state = codecOf({ struct: type.fields });
        this.form = type.compact ? Form.Compact : Form.Stored;
        this.tag = String.fromCharCode(type.number);
        native.kind(type.number, stored ? codecOf(stored) : 0, this.state, this.form);

        const keyBytes = bytesMax(key, all, false);
        const isInline = keyBytes <= (stored ? SHORT_BYTES_MAX - PARTITION_BYTES : 1 + SHORT_BYTES_MAX);
        const isWholeName = !isInline && keyBytes <= SHORT_BYTES_MAX && type.compact && hasShortPartition(type, keyFields);
        const headBytes = isInline || isWholeName ? 0 : keyBytes + (stored ? 1 : 0);
        this.keyAt = stored && isInline ? PARTITION_BYTES : 0;
        this.stateBytes = headBytes + bytesMax({ struct: type.fields }, all, type.compact);

        const codec = (fields: IndexField[]): Codec => {
            const found = fields.flatMap((field) => (field.of_key ? keyFields : type.fields)[field.at] ?? []);
            return codecOf({ struct: found.map(({ name, holds }) => ({ name, holds })) });
        };
        // Of several with one name, the first names the fields of a scan.
        for (const { name, equal, order } of type.indexes.toReversed()) {
            this.indexes.set(name, { name: String.fromCharCode(name.length) + name, equal: codec(equal), order: codec(order) });
        }
    }

    idOf(key: unknown): Id {
        let bytes = native.encode(this.key, Form.Stored, key);
        if (!storedKey(this.type)) {
            bytes = this.type.id === "number" ? bytes : bytes.slice(1);
            if (bytes.length > SHORT_BYTES_MAX) {
                throw new RangeError("rules can make a text id of at most 15 bytes: take it from the event, or give the kind a key");
            }
            bytes = bytes.padEnd(SHORT_BYTES_MAX, "\0") + this.tag;
        }
        return (this.tag + bytes) as unknown as Id;
    }

    keyOf(id: Id): unknown {
        if (typeof this.type.id === "object" && "text" in this.type.id) {
            throw new TypeError(`the id of \`${this.type.name}\` may hold only a hash of its text: declare it as { name: t.text(N) }`);
        }
        return native.decode(this.key, Form.Stored, id as unknown as Bytes, 1);
    }

    /** Calls `ask` with the entity whose name and stored state these bytes are. */
    withStored<T>(bytes: Bytes, ask: (id: Id, state: unknown) => T): T {
        const isHashed = bytes.charCodeAt(NAME_BYTES - 1) >= HASHED;
        const idAt = isHashed && storedKey(this.type) ? NAME_BYTES + 1 : this.keyAt;
        const fieldsAt = NAME_BYTES + (isHashed ? 1 + bytes.charCodeAt(NAME_BYTES) : 0);
        return ask(native.decode(this.id, Form.Stored, bytes, idAt) as Id, native.decode(this.state, this.form, bytes, fieldsAt));
    }
}

function storedKey({ id }: KindType): Shape<number> | undefined {
    return typeof id === "object" && "key" in id ? id.key : undefined;
}

/** Whether the key begins with a `u16` that is its partition. */
function hasShortPartition(type: KindType, key: Field<number>[]): boolean {
    const first = key[0]?.holds;
    return type.partitioned && type.partition === undefined && typeof first === "object" && "unsigned" in first && first.unsigned === 16;
}

function bytesMax(shape: Shape<number>, kinds: KindType[], isCompact: boolean): number {
    const of = (part: Shape<number>): number => bytesMax(part, kinds, isCompact);
    const ofLength = (most: number): number => (most > 255 ? 2 : 1);
    const ofNumber = (bits: number): number => bits / 8 + (isCompact && bits === 128 ? 1 : 0);
    if (typeof shape === "string") return { unit: 0, bool: 1, time: 8, uuid: 16 }[shape];
    if ("unsigned" in shape) return ofNumber(shape.unsigned);
    if ("signed" in shape) return ofNumber(shape.signed);
    if ("decimal" in shape) return 8;
    if ("text" in shape) return ofLength(shape.text) + shape.text;
    if ("label" in shape) return 1 + Math.max(shape.label, 16);
    if ("option" in shape) return 1 + of(shape.option);
    if ("list" in shape) return ofLength(shape.list[1]) + shape.list[1] * of(shape.list[0]);
    if ("array" in shape) return shape.array[1] * of(shape.array[0]);
    if ("tuple" in shape) return shape.tuple.reduce((sum, part) => sum + of(part), 0);
    if ("struct" in shape) return shape.struct.reduce((sum, field) => sum + of(field.holds), 0);
    if ("enum" in shape) return 1 + Math.max(...shape.enum.map((variant) => of(variant.holds)));
    const [key] = kinds.filter((kind) => kind.number === shape.id).map(storedKey);
    return key ? bytesMax(key, kinds, false) : NAME_BYTES;
}
