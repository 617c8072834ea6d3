// What a source says of its past: layouts with their migrations, and retired events.
import { type Declared, type Frozen, marksOf, type Migration, Retired, shapeOf, Type, type Sent, type Value } from "./types.js";

/** A state or an event whose bytes have changed. */
export class Layout<D extends Declared> extends Type<Value<D>, Sent<D>> {
    /** Adds a function that makes it of an earlier layout, which is declared as the cluster has it. */
    from<const Old extends Declared>(number: number, former: Old, migrate: (old: Value<Old>) => Frozen<Value<D>>): Layout<D> {
        const { layout = 1, migrations = [] } = this.marks;
        if (!Number.isInteger(number) || number < 1 || number >= layout || migrations.some((it) => it.number === number)) {
            throw new RangeError(`layout ${layout} can have one function from each earlier layout, and ${number} is no further one`);
        }
        if (typeof migrate !== "function") {
            throw new TypeError("`from` takes the number of a layout, its fields, and a function");
        }
        const migration = { number, shape: shapeOf(former), migrate } as Migration;
        return new Layout(this.shape, { ...this.marks, migrations: [...migrations, migration] });
    }
}

/** The fields of a state or an event in a later layout than the first. Keep its number for good. */
export function layout<const D extends Declared>(number: number, fields: D): Layout<D> {
    if (!Number.isInteger(number) || number < 2 || number > 254) {
        throw new RangeError("a layout has a number from 2 to 254: what has never changed has layout 1");
    }
    return new Layout(fields instanceof Type ? fields.shape : shapeOf(fields), { ...marksOf(fields), layout: number });
}

/** In place of the fields of an event that has no rule any more. The cluster rejects it as `retired`. */
export const retired: Retired = new Retired("unit", { retired: true });
