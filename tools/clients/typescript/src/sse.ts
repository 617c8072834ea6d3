/** A server-sent event. A heartbeat has an `id` and no `data`. */
export interface Message {
    id?: string;
    event?: string;
    data?: string;
}

/** Splits a stream into whole events. The parsers on npm that run on Node 20 drop an event without data. */
export class MessageParser {
    #partialLine = "";
    #message: Message = {};

    /** Returns the events that this chunk completes. */
    feed(chunk: string): Message[] {
        const messages: Message[] = [];
        const lines = (this.#partialLine + chunk).split("\n");
        this.#partialLine = lines.pop() ?? "";
        for (const raw of lines) {
            const line = raw.endsWith("\r") ? raw.slice(0, -1) : raw;
            if (line === "") {
                messages.push(this.#message);
                this.#message = {};
                continue;
            }
            const [prefix = "", field] = /^(id|event|data): ?/.exec(line) ?? [];
            const value = line.slice(prefix.length);
            if (field === "id" || field === "event") this.#message[field] = value;
            if (field === "data") this.#message.data = this.#message.data === undefined ? value : `${this.#message.data}\n${value}`;
        }
        return messages;
    }
}
