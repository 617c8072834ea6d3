// What tests import as `@assize/rules/sandbox`. The program `assize` runs the rules, with the code that a replica uses.
import type { Description } from "../src/description.js";
import type { IndexName, KindName, Reason, Schema } from "../src/schema.js";
import type { Sent, SentVariant } from "../src/types.js";
import { Engine } from "./engine.js";
import { jsonOf, typed } from "./json.js";

type Answer<S extends Schema> = S extends { response: infer R } ? Sent<R> : null;
type Stored<S extends Schema, K extends KindName<S>> = Sent<S["entities"][K]["state"]> & { id?: string };

/** The rules have rejected an event. Its message is the reason. */
export class Rejected<S extends Schema = Schema> extends Error {
    override readonly name = "Rejected";

    constructor(
        readonly reason: Reason<S>,
        readonly response: Answer<S> | null,
        /** The place of the event in its transaction. */
        readonly at: number,
    ) {
        super(reason);
    }
}

interface Ended {
    responses?: unknown[];
    reason: string;
    response: unknown;
    at: string;
}

export class Sandbox<S extends Schema> {
    constructor(
        private readonly ask: (request: unknown) => Promise<unknown>,
        private readonly description: Description,
    ) {}

    /** Returns the response. It throws `Rejected`, or for a fault an error with the rule's file and line. */
    async submit(event: SentVariant<S["events"]>): Promise<Answer<S>> {
        const [response] = (await this.submitAll([event])) as [Answer<S>];
        return response;
    }

    /** The same for a transaction: all events take effect, or none. */
    async submitAll(events: SentVariant<S["events"]>[]): Promise<Answer<S>[]> {
        const ended = (await this.ask({ submit: events.map(jsonOf) })) as Ended;
        const answer = (json: unknown): Answer<S> => typed(this.description.response, json) as Answer<S>;
        if (!ended.responses) {
            throw new Rejected<S>(ended.reason, answer(ended.response), Number(ended.at));
        }
        return ended.responses.map(answer);
    }

    /** The state of an entity, or `null`. */
    async get<K extends KindName<S>>(kind: K, id: string): Promise<Stored<S, K> | null> {
        return this.stateOf(kind, await this.ask({ get: `${kind}:${id}` }));
    }

    /** The states that have these values in the fields of an index's `equal`, in its order. */
    async scan<K extends KindName<S>>(kind: K, index: IndexName<S, K>, equal: unknown[] = []): Promise<Stored<S, K>[]> {
        const states = (await this.ask({ scan: { index, equal } })) as unknown[];
        return states.map((state) => this.stateOf(kind, state));
    }

    /** Moves the clock. Each timer fires at its own time. */
    async passSeconds(seconds: number): Promise<void> {
        await this.ask({ pass_seconds: seconds });
    }

    /** Runs each kind's sweep with the highest number. */
    async sweep(): Promise<void> {
        await this.ask("sweep");
    }

    private stateOf<K extends KindName<S>>(kind: K, json: unknown): Stored<S, K> {
        const fields = this.description.kinds.find((it) => it.name === kind)?.fields ?? [];
        return typed({ struct: fields }, json) as Stored<S, K>;
    }
}

const engines = new Map<string, Promise<Engine>>();
let sandboxes = 0;

/** The rules of this project without any entities, at 2027-01-15T08:00:00Z. */
export async function sandbox<R extends { domain: { schema: Schema } }>(rules = "src/rules.ts"): Promise<Sandbox<R["domain"]["schema"]>> {
    const starting = engines.get(rules) ?? Engine.start(rules);
    engines.set(rules, starting);
    const engine = await starting;
    const number = sandboxes++;
    const ask = (request: unknown): Promise<unknown> => engine.ask(number, request);
    return new Sandbox(ask, JSON.parse((await ask("describe")) as string) as Description);
}
