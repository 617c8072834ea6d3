// The export `migrate`: runs an author's function on a state or an event of an earlier layout.
import { numberIds } from "./description.js";
import type { Domain } from "./domain.js";
import { type Bytes, type Codec, codecOf, type Exports, Form, native } from "./native.js";
import type { Schema } from "./schema.js";
import { type Declared, Type } from "./types.js";

interface Prepared {
    old: Codec;
    next: Codec;
    form: Form;
    migrate: (old: unknown) => unknown;
}

export function exportOfMigrations({ schema, description }: Domain<Schema>): Exports["migrate"] {
    // By what stands before the fields in the input, and then by their layouts.
    const all = new Map<Bytes, Prepared[]>();
    const add = (head: number[], declared: Declared | undefined, form: Form): void => {
        const byLayout: Prepared[] = [];
        for (const { number, shape, migrate } of declared instanceof Type ? (declared.marks.migrations ?? []) : []) {
            const next = codecOf(numberIds((declared as Type).shape, schema));
            byLayout[number] = { old: codecOf(numberIds(shape, schema)), next, form, migrate };
        }
        all.set(String.fromCharCode(...head), byLayout);
    };
    description.kinds.forEach((kind) => add([kind.number], schema.entities[kind.name]?.state, kind.compact ? Form.Compact : Form.Stored));
    description.events.forEach((event, number) => add([0, number], schema.events[event.name], Form.InEvent));
    return (input, layout) => {
        const head = input.slice(0, input.startsWith("\0") ? 2 : 1);
        const found = all.get(head)?.[layout];
        if (!found) {
            return 0;
        }
        const { old, next, form, migrate } = found;
        return head.slice(1) + native.encode(next, form, migrate(native.decode(old, form, input, head.length)));
    };
}
