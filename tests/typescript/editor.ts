// What the editor must mark. `tsc` fails if it lets one of these lines pass.
import type { Id, TxOf } from "@assize/rules";

import type zoo from "./zoo.js";

export function mistakes(tx: TxOf<typeof zoo.domain>, bid: Id<"bid">): void {
    // @ts-expect-error The domain has no such reason.
    tx.require(false, "shut");
    // @ts-expect-error This would change a copy.
    tx.get(bid).price = 1;
    // @ts-expect-error That is the state of another kind.
    tx.create(bid, { visits: 1 });
    // @ts-expect-error A text is no id.
    tx.get("1:2");
    // @ts-expect-error The kind has no such index.
    tx.scan("bid", "worst", { market: 1 });
    // @ts-expect-error A bound lacks a field.
    tx.scan("bid", "best", { market: 1 }, { from: { price: 1 } });
}
