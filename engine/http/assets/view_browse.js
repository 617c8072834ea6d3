// @ts-check
// The entities of one kind as a table, page by page: all of them, or in the order of an index.

import { domain, onDomain } from "./application.js";
import { ask, inWords } from "./ask.js";
import { make, render } from "./dom.js";
import { fieldOf, offer } from "./fields.js";
import { Names } from "./names.js";
import { membersOf, shown } from "./values.js";
import { lookUp } from "./view_entity.js";

/** @typedef {import("./names.js").Entry} Entry */
/** @typedef {import("./fields.js").Field & {parameter: string}} Filter */

const PAGE_ENTITIES = 25;
/** A rare kind among many entities gives empty pages. One click makes the replica walk only so many. */
const REQUESTS_MAX = 8;

const part = (/** @type {string} */ name) => /** @type {HTMLSelectElement} */ (document.getElementById(`browse-${name}`));

let kind = "";
/** @type {import("./application.js").Index | undefined} */
let index;
/** @type {Filter[]} */
let filters = [];
/** @type {string | null} where the list goes on */
let next = null;
let listing = new AbortController();

onDomain(showForm);
part("what").addEventListener("change", showForm);
part("next").addEventListener("click", () => showPage(new URLSearchParams({ from: next ?? "" })));
part("form").addEventListener("submit", (event) => {
  event.preventDefault();
  const parameters = new URLSearchParams({ kind, ...(index && { index: index.name }) });
  for (const { parameter, read } of filters) {
    if (read() || parameter === "equal") parameters.append(parameter, String(read()));
  }
  showPage(parameters);
});

function showForm() {
  // Of several with one name, the first names the fields.
  const indexes = new Map([...(domain.indexes ?? [])].reverse().map((one) => [`${one.kind}, index ${one.name}`, one]));
  offer(part("what"), [...Object.keys(domain.states ?? {}), ...indexes.keys()].sort());
  index = indexes.get(part("what").value);
  kind = index?.kind ?? part("what").value;
  part("form").hidden = !kind;
  render(part("fields"), `${domain.name} ${part("what").value}`, () => {
    clear("");
    filters = filtersOf();
    return filters.map(({ element }) => element);
  });
}

/** @returns {Filter[]} */
function filtersOf() {
  /** @type {(parameter: string, label: string, type?: string) => Filter} */
  const filter = (parameter, label, type = "string") => ({ parameter, ...fieldOf({ type, format: "" }, label) });
  const fields = domain.states?.[kind]?.properties ?? {};
  if (!index) {
    const prefix = filter("prefix", "name begins with");
    // The replica would also hold a bare "a" against the kind, and find each "account:".
    const start = fields.id?.["x-entity"] === kind && !fields.id["x-prefix"] ? `${kind}:` : "";
    const whole = (/** @type {string} */ text) => (!text || text.startsWith(start) ? text : start + text);
    return [{ ...prefix, read: () => whole(String(prefix.read())) }];
  }
  return [
    ...index.equal.map((name) => (fields[name]?.enum ? { parameter: "equal", ...fieldOf(fields[name], name) } : filter("equal", name))),
    ...index.order.slice(0, 1).flatMap((name) => [filter("after", `${name} after`), filter("until", `${name} until`)]),
    filter("reverse", "the last first", "boolean"),
  ];
}

/** @param {string} note */
function clear(note) {
  listing.abort();
  listing = new AbortController();
  part("table").replaceChildren();
  part("next").hidden = true;
  part("note").textContent = note;
}

/** @param {URLSearchParams} parameters */
async function showPage(parameters) {
  clear("Reading …");
  const { signal } = listing;
  const none = parameters.has("from") ? "There are no more." : "There are none.";
  try {
    /** @type {Entry[]} */
    const entries = [];
    for (let requests = 0; requests < REQUESTS_MAX && entries.length < PAGE_ENTITIES; requests += 1) {
      parameters.set("limit", String(PAGE_ENTITIES - entries.length));
      const page = await ask(`/v1/entities/${domain.name}?${parameters}`, { signal });
      entries.push(...page.entities);
      next = page.next;
      if (!next) break;
      parameters = new URLSearchParams({ from: next });
    }
    const table = await tableOf(entries);
    if (signal.aborted) return;
    part("table").replaceChildren(...(entries.length > 0 ? table : []));
    part("next").hidden = !next;
    const found = `${entries.length} on this page${index ? "" : ", in no order"}. ${next ? "More may follow." : "The list ends here."}`;
    part("note").textContent = entries.length > 0 || next ? found : none;
  } catch (error) {
    if (!signal.aborted) part("note").textContent = inWords(error);
  }
}

/** @type {(entries: Entry[]) => Promise<HTMLElement[]>} */
async function tableOf(entries) {
  const names = new Names(domain);
  const columns = membersOf(domain.states?.[kind] ?? {}).map(([name]) => name).filter((name) => name !== "id");
  const rows = entries.map(async (entry) => {
    const { entity, state } = await names.of(entry);
    const button = make("button", { type: "button" }, shown(entity));
    button.addEventListener("click", () => lookUp(entry.entity, entity));
    return make("tr", {}, make("th", { scope: "row" }, button), ...columns.map((name) => make("td", {}, shown(state[name]))));
  });
  const head = make("tr", {}, ...["entity", ...columns].map((name) => make("th", { scope: "col" }, name)));
  return [make("thead", {}, head), make("tbody", {}, ...(await Promise.all(rows)))];
}
