// @ts-check
// The domain that the forms work on, and its schema. Both follow a publish.

import { ask, inWords } from "./ask.js";
import { offer } from "./fields.js";
import { NONE } from "./format.js";

/** @typedef {import("./values.js").Schema} Schema */
/** @typedef {{name: string, kind: string, equal: string[], order: string[]}} Index */
/** @typedef {{name: string, event?: Schema, states?: Record<string, Schema>, indexes?: Index[]}} Domain */
/** @typedef {{name: string, version: number, module?: {hash: string}}} InForce */

const choice = /** @type {HTMLSelectElement} */ (document.getElementById("domain"));
const note = /** @type {HTMLElement} */ (document.getElementById("domain-note"));

/** @type {Domain} */
export let domain = { name: NONE };

/** @type {InForce[]} */
let inForce = [];
/** The rules that were last asked for. Without them, the next status asks again. */
let asked = "";

/** @param {() => void} show is called when `domain` is another one, or has another version */
export function onDomain(show) {
  choice.addEventListener("loaded", show);
}

/** @param {InForce[]} domains */
export function offerDomains(domains) {
  if (domains.length === 0) return;
  inForce = domains;
  // An author's own come first.
  const names = [...domains.filter(({ module }) => module), ...domains].map(({ name }) => name);
  // A replica that starts has no modules for a moment, and what the user has typed must outlast that.
  offer(choice, [...new Set([...names, choice.value])].filter(Boolean));
  load();
}

choice.addEventListener("change", load);

async function load() {
  const name = choice.value;
  const { version, module } = inForce.find((one) => one.name === name) ?? {};
  // After `assize dev --reset`, a version's number stands for other rules.
  const wanted = `${name} ${version} ${module?.hash}`;
  if (asked === wanted) return;
  asked = wanted;
  if (domain.name !== name) take({ name }, "");
  if (version === undefined) return take(domain, "This domain is not in force now.");
  try {
    const { schema, versions } = await ask(`/v1/domains/${name}`);
    if (asked !== wanted) return;
    // This replica may be behind the one whose numbers are shown.
    if (Number(versions.at(-1)) < Number(version)) asked = "";
    take({ name, ...schema }, schema ? "" : "This domain has no schema.");
  } catch (error) {
    if (asked !== wanted) return;
    asked = "";
    take(domain, inWords(error));
  }
}

/**
 * @param {Domain} loaded
 * @param {string} remark
 */
function take(loaded, remark) {
  domain = loaded;
  note.textContent = remark;
  choice.dispatchEvent(new Event("loaded"));
}
