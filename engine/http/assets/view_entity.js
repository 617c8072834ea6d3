// @ts-check
// One entity: its state, and what happened to it.

import { domain } from "./application.js";
import { Names } from "./names.js";
import { authorization } from "./token.js";
import { parse, shown } from "./values.js";

/** @typedef {{position: string, time: string, status: string, kind?: string, timer?: boolean, by?: string, reason_text?: string,
 *   changes?: {entity: string, state: unknown}[], problem?: {detail: string}}} Outcome */

/** So many of the newest outcomes are shown. */
const SHOWN = 100;

const part = (/** @type {string} */ name) => /** @type {HTMLInputElement} */ (document.getElementById(`entity-${name}`));
let search = new AbortController();

part("form").addEventListener("submit", (event) => {
  event.preventDefault();
  lookUp(part("name").value, part("name").value);
});

/**
 * @param {string} entity as the replica is asked for it
 * @param {string} realName as people know it
 */
export async function lookUp(entity, realName) {
  part("name").value = realName;
  part("name").focus();
  search.abort();
  const { signal } = (search = new AbortController());
  const names = new Names(domain);
  const path = `${domain.name}/${encodeURIComponent(entity)}`;
  const get = (/** @type {string} */ address) => fetch(address, { cache: "no-store", headers: authorization(), signal });
  for (const name of ["state", "note", "history"]) part(name).replaceChildren();
  try {
    const response = await get(`/v1/entities/${path}`);
    const read = parse(await response.text());
    const state = response.ok ? shown((await names.of(read)).state) : `${read.title}: ${read.detail}`;
    if (signal.aborted) return;
    part("state").textContent = state;
    if (!response.ok && response.status !== 404) return;
    part("note").textContent = "Searching the outcomes, from the oldest on …";
    const found = await showHistory(await get(`/v1/outcomes?from=oldest&follow=false&entity=${path}`), names, signal);
    const some = found > SHOWN ? `The newest ${SHOWN} of ${found} outcomes.` : "The newest outcome comes first.";
    part("note").textContent = found > 0 ? some : "No outcome that is kept names it. Outcomes name entities with [outcomes] changes.";
  } catch (error) {
    if (!signal.aborted) part("note").textContent = `The search has failed: ${error instanceof Error ? error.message : error}`;
  }
}

/**
 * @param {Response} response
 * @param {Names} names
 * @param {AbortSignal} signal
 * @returns {Promise<number>} how many outcomes it had
 */
async function showHistory(response, names, signal) {
  if (!response.ok || !response.body) throw new Error((await response.json()).detail);
  const [reader, list] = [response.body.pipeThrough(new TextDecoderStream()).getReader(), part("history")];
  let [found, rest] = [0, ""];
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    const lines = (rest + piece.value).split("\n");
    rest = lines.pop() ?? "";
    const outcomes = lines.filter(Boolean);
    found += outcomes.length;
    const items = await Promise.all(outcomes.slice(-SHOWN).map((line) => item(parse(line), names)));
    if (signal.aborted) throw signal.reason;
    list.prepend(...items.reverse());
    while (list.childElementCount > SHOWN) list.lastElementChild?.remove();
  }
  return found;
}

/** @type {(outcome: Outcome, names: Names) => Promise<HTMLElement>} */
async function item({ position, time, status, kind, timer, by, reason_text, changes, problem }, names) {
  if (problem) throw new Error(problem.detail);
  const make = (/** @type {string} */ name, textContent = "") => Object.assign(document.createElement(name), { textContent });
  const words = [kind, timer ? "by a timer" : by && `by ${by}`, status, reason_text && `(${reason_text})`, `at ${position}`];
  const named = await Promise.all((changes ?? []).map((change) => names.of(change)));
  const states = named.map(({ entity, state }) => make("code", `${shown(entity)}: ${state === null ? "gone" : shown(state)}`));
  const element = make("li");
  element.append(make("time", `${time.slice(0, 19).replace("T", " ")} UTC`), words.filter(Boolean).join(" "), ...states);
  return element;
}
