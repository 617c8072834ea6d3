// @ts-check
// Sends one event, or asks one query. The key changes only with the form, so a second click has no second effect.

import { domain, onDomain } from "./application.js";
import { ask, inWords, Problem } from "./ask.js";
import { render } from "./dom.js";
import { fieldOf, offer } from "./fields.js";
import { membersOf, shown } from "./values.js";

const part = (/** @type {string} */ name) => /** @type {HTMLInputElement} */ (document.getElementById(`send-${name}`));
const choice = /** @type {HTMLSelectElement} */ (document.getElementById("send-event"));

/** @type {import("./fields.js").Field} */
let field;
let isQuery = false;
/** The last key that the page has drawn. One that the user has typed stays. */
let drawn = "";

onDomain(showForm);
choice.addEventListener("change", showForm);
part("fields").addEventListener("input", beginAnother);
part("new-key").addEventListener("click", drawKey);
part("form").addEventListener("submit", (event) => {
  event.preventDefault();
  send();
});

function showForm() {
  const events = new Map(domain.event?.anyOf?.flatMap(membersOf));
  // The panel of an entity reads it.
  events.delete("inspect");
  offer(choice, [...events.keys()]);
  const schema = events.get(choice.value);
  part("form").hidden = !schema;
  // A publish that leaves this event alone keeps what was typed.
  render(part("fields"), JSON.stringify([domain.name, choice.value, schema]), () => {
    field = fieldOf(schema ?? {}, schema?.type === "object" ? "" : "value");
    isQuery = Boolean(schema?.["x-query"]);
    part("keyed").hidden = isQuery;
    part("new-key").hidden = isQuery;
    part("button").textContent = isQuery ? "Ask" : "Send";
    beginAnother();
    return [field.element];
  });
}

function beginAnother() {
  if ([drawn, ""].includes(part("key").value)) drawKey();
}

function drawKey() {
  drawn = [...crypto.getRandomValues(new BigUint64Array(2))].map((number) => number.toString(36)).join("-");
  part("key").value = drawn;
}

async function send() {
  const name = choice.value;
  const query = { domain: domain.name, event: { [name]: field.read() } };
  if (!part("key").value) drawKey();
  const key = part("key").value;
  const tell = (/** @type {string} */ tone, /** @type {string} */ words) => {
    part("answer").dataset.tone = tone;
    part("answer").textContent = `${name}: ${words}`;
  };
  part("button").disabled = true;
  tell("busy", "waiting …");
  try {
    const answer = await (isQuery ? ask("/v1/queries", { body: query }) : ask("/v1/events", { body: { ...query, key } }));
    tell(answer.status === "rejected" ? "bad" : "good", outcomeInWords(answer));
  } catch (error) {
    const isOpen = !isQuery && !(error instanceof Problem && error.status <= 500);
    const advice = isOpen ? `\nIt may have taken effect. Send it again under the key ${shown(key)} to learn that.` : "";
    tell("bad", inWords(error) + advice);
  } finally {
    part("button").disabled = false;
  }
}

/** @type {(answer: {status?: string, slot: string, reason_text?: string, response: unknown, duplicate?: boolean}) => string} */
function outcomeInWords({ status, slot, reason_text, response, duplicate }) {
  const lines = [
    `${status ?? "answered"} in slot ${slot}${reason_text ? `: ${reason_text}` : ""}`,
    response !== null && shown(response),
    duplicate && "That was its first sending. This one has changed nothing: take a new key to send it anew.",
  ];
  return lines.filter(Boolean).join("\n");
}
