// What the files of `assizectl generate` build on.

import type { Answer, DomainEvent, Value } from "./types.js";

/** An event that knows the type of its response. It is `Applied` unless the event is rejected. */
export interface TypedEvent<Response, Applied = Response> extends DomainEvent {
    readonly read: (json: Value) => Response;
    /** It is never set, and only carries the type. */
    readonly applied?: Applied;
}

/** After `if (answer.applied)`, the response has the event's own type. */
export type AnswerOf<Event> = Answer<ResponseOf<Event>> &
    (Event extends TypedEvent<unknown, infer Applied>
        ? { readonly applied: true; readonly response: Applied } | { readonly applied: false }
        : unknown);

/** The type of the response to an event, or to any event of a transaction. */
export type ResponseOf<Event> = Event extends { readonly all: readonly (infer Each)[] }
    ? ResponseOf<Each>
    : Event extends TypedEvent<infer Response, unknown> ? Response : Value;

/** An entity's name, for `get`. */
export interface Name<State> {
    readonly domain: string;
    readonly entity: string;
    readonly read: (json: Value) => State;
}

/** A kind of entity, for `list`. Call it with an id, as events hold it, to get that entity's name. */
export interface Kind<Id, State> {
    (id: Id): Name<State>;
    readonly domain: string;
    readonly kind: string;
    /** Makes the typed state of a plain one, such as that of a change. */
    readonly read: (json: Value) => State;
}

/** Generated files call this. An entity's name is `prefix` and its id. */
export function kind<Id, State>(domain: string, kind: string, prefix: string, read: (json: Value) => State): Kind<Id, State> {
    const name = (id: Id): Name<State> => {
        const entity = prefix + String(id);
        // The replica would read a bare SKU such as 85123A as a hexadecimal id, and call it absent.
        if (["inventory", "telemetry"].includes(domain) && !entity.includes(":") && entity.length !== 32) {
            throw new TypeError(`"${entity}" is not a whole name, such as sku:WAREHOUSE:SKU`);
        }
        return { domain, entity, read };
    };
    return Object.assign(name, { domain, kind, read });
}
