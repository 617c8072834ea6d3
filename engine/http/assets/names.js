// @ts-check
// The real names of entities. The engine calls one with a long id `~HEX`, and only its own state has the text.

import { ask } from "./ask.js";

/** @typedef {import("./values.js").Schema} Schema */
/** @typedef {import("./application.js").Domain} Domain */
/** @typedef {{entity: string, state?: any, state_bytes?: string}} Entry */

const RAW = /^~[0-9a-f]+$/;

/** Reads each entity once. One that is gone, or that the caller may not read, keeps its `~HEX`. */
export class Names {
  /** @param {Domain} domain */
  constructor(domain) {
    this.domain = domain;
    /** @type {Map<string, Promise<string>>} */
    this.texts = new Map();
  }

  /**
   * @param {Entry} entry
   * @returns {Promise<Entry>} the same with its real name, and with those of the entities that its state refers to
   */
  async of({ entity, state, state_bytes }) {
    const kind = entity.split(":", 1)[0];
    const id = entity.slice(kind.length + 1);
    if (RAW.test(id) && state?.id) this.texts.set(entity, Promise.resolve(state.id));
    return {
      entity: RAW.test(id) ? `${kind}:${await this.#textOf(kind, id)}` : entity,
      state: await this.#within(state ?? state_bytes, [this.domain.states?.[kind]]),
    };
  }

  /**
   * Only an id is replaced, and no text that looks like one.
   * @type {(value: unknown, schemas: (Schema | undefined)[]) => Promise<unknown>}
   */
  async #within(value, schemas) {
    if (schemas.some((one) => one?.anyOf)) return this.#within(value, schemas.flatMap((one) => one?.anyOf ?? one));
    if (Array.isArray(value)) {
      return Promise.all(value.map((item, at) => this.#within(item, schemas.map((one) => one?.prefixItems?.[at] ?? one?.items))));
    }
    if (value && typeof value === "object") {
      const members = Object.entries(value).map(async ([name, member]) => [
        name,
        await this.#within(member, schemas.map((one) => one?.properties?.[name])),
      ]);
      return Object.fromEntries(await Promise.all(members));
    }
    const kind = schemas.map((one) => one?.["x-entity"]).find(Boolean);
    return kind && typeof value === "string" && RAW.test(value) ? this.#textOf(kind, value) : value;
  }

  /** @type {(kind: string, raw: string) => Promise<string>} */
  #textOf(kind, raw) {
    const entity = `${kind}:${raw}`;
    const read = () => ask(`/v1/entities/${this.domain.name}/${encodeURIComponent(entity)}`);
    const text = this.texts.get(entity) ?? read().then(({ state }) => state?.id ?? raw, () => raw);
    this.texts.set(entity, text);
    return text;
  }
}
