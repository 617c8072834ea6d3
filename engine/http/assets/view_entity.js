// One entity: its state, and what happened to it.

import { authorization } from "./token.js";

/** @typedef {{position: string, time: string, status: string, kind?: string, timer?: boolean, by?: string, reason_text?: string,
 *   changes?: {entity: string, state: unknown}[], problem?: {detail: string}}} Outcome */

/** So many of the newest outcomes are shown. */
const SHOWN = 100;

const part = (/** @type {string} */ name) => /** @type {HTMLInputElement} */ (document.getElementById(`entity-${name}`));
let search = new AbortController();

/** @param {{name: string}[]} domains */
export function offerDomains(domains) {
  // A publish adds a domain while the page is open.
  const offered = [...part("domain").children].map((option) => option.textContent);
  part("domain").append(...domains.filter(({ name }) => !offered.includes(name)).map(({ name }) => new Option(name)));
}

part("form").addEventListener("submit", async (event) => {
  event.preventDefault();
  search.abort();
  const { signal } = (search = new AbortController());
  const path = `${part("domain").value}/${encodeURIComponent(part("name").value)}`;
  const get = (/** @type {string} */ address) => fetch(address, { cache: "no-store", headers: authorization(), signal });
  for (const name of ["state", "note", "history"]) part(name).replaceChildren();
  try {
    const response = await get(`/v1/entities/${path}`);
    const read = parse(await response.text());
    part("state").textContent = response.ok ? shown(read.state ?? read.state_bytes) : `${read.title}: ${read.detail}`;
    if (!response.ok && response.status !== 404) return;
    part("note").textContent = "Searching the outcomes, from the oldest on …";
    const found = await showHistory(await get(`/v1/outcomes?from=oldest&follow=false&entity=${path}`));
    const some = found > SHOWN ? `The newest ${SHOWN} of ${found} outcomes.` : "The newest outcome comes first.";
    part("note").textContent = found > 0 ? some : "No outcome that is kept names it. Outcomes name entities with [outcomes] changes.";
  } catch (error) {
    if (!signal.aborted) part("note").textContent = `The search has failed: ${error instanceof Error ? error.message : error}`;
  }
});

/**
 * @param {Response} response
 * @returns {Promise<number>} how many outcomes it had
 */
async function showHistory(response) {
  if (!response.ok || !response.body) throw new Error((await response.json()).detail);
  const [reader, list] = [response.body.pipeThrough(new TextDecoderStream()).getReader(), part("history")];
  let [found, rest] = [0, ""];
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    const lines = (rest + piece.value).split("\n");
    rest = lines.pop() ?? "";
    const outcomes = lines.filter(Boolean);
    found += outcomes.length;
    for (const line of outcomes.slice(-SHOWN)) list.prepend(item(parse(line)));
    while (list.childElementCount > SHOWN) list.lastElementChild?.remove();
  }
  return found;
}

/** @param {Outcome} outcome */
function item({ position, time, status, kind, timer, by, reason_text, changes, problem }) {
  if (problem) throw new Error(problem.detail);
  const make = (/** @type {string} */ name, textContent = "") => Object.assign(document.createElement(name), { textContent });
  const words = [kind, timer ? "by a timer" : by && `by ${by}`, status, reason_text && `(${reason_text})`, `at ${position}`];
  const states = (changes ?? []).map(({ entity, state }) => make("code", `${entity}: ${state === null ? "gone" : shown(state)}`));
  const element = make("li");
  element.append(make("time", `${time.slice(0, 19).replace("T", " ")} UTC`), words.filter(Boolean).join(" "), ...states);
  return element;
}

/**
 * Numbers become their digits, because JavaScript would round a large balance.
 * @param {string} json
 */
function parse(json) {
  return JSON.parse(json.replace(/"(?:[^"\\]|\\.)*"|(-?\d[\d.eE+-]*)/g, (token, number) => (number ? `"${number}"` : token)));
}

/**
 * @param {unknown} value
 * @returns {string}
 */
function shown(value) {
  if (value === null || typeof value !== "object") return String(value ?? "none");
  const inner = (/** @type {unknown} */ of) => (of && typeof of === "object" ? `(${shown(of)})` : shown(of));
  return (Array.isArray(value) ? value.map(inner) : Object.entries(value).map(([name, of]) => `${name} ${inner(of)}`)).join(", ");
}
