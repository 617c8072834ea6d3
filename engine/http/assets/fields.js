// @ts-check
// The fields of a form, from a schema. They check nothing: the replica names what it cannot read.

import { make, render } from "./dom.js";
import { membersOf } from "./values.js";

/** @typedef {import("./values.js").Schema} Schema */
/** @typedef {{element: HTMLElement, read: () => unknown}} Field */

/**
 * Gives a list these options, and keeps the chosen one.
 * @param {HTMLSelectElement} select
 * @param {string[]} names
 */
export function offer(select, names) {
  render(select, JSON.stringify(names), () => names.map((name) => new Option(name, name, false, name === select.value)));
}

/**
 * @param {Schema} schema
 * @param {string} label
 * @returns {Field}
 */
export function fieldOf(schema, label) {
  const some = schema.anyOf?.filter(({ type }) => type !== "null");
  if (some && some.length !== schema.anyOf?.length) return optional({ anyOf: some }, label, null);
  if (some) return some.length === 1 || some.every((one) => one["x-entity"]) ? fieldOf(some[0], label) : oneOf(some, label);
  if (schema.enum) return oneOf(schema.enum.map((word) => ({ enum: [word] })), label);
  if (schema.prefixItems) return tuple(schema.prefixItems, label);
  if (schema.type === "array") return list(schema, label);
  if (schema.type === "object") return object(schema, label);
  if (schema.type === "null") return { element: make("div"), read: () => null };
  if (schema.type === "boolean") return box(label);
  const input = make("input", { placeholder: hint(schema), autocomplete: "off", autocapitalize: "off", spellcheck: "false" });
  const isText = schema.type === "string" && !schema.format;
  return { element: row(label, input), read: () => (isText ? input.value : input.value.trim()) };
}

/** @type {(schema: Schema) => string} */
function hint({ type, format, "x-entity": kind, "x-prefix": prefix, "x-key": key }) {
  if (prefix) return `such as ${prefix}1`;
  if (key) return `${kind}, as ${key.map((part) => part["x-entity"] ?? hint(part)).join(":")}`;
  if (kind) return `${kind} id`;
  if (format === "date-time") return "such as 2027-01-15T08:00:00Z";
  return format ?? (type === "string" ? "text" : "number");
}

/** @type {(label: string, control: HTMLElement) => HTMLElement} */
function row(label, control) {
  return make("label", { class: "field" }, make("span", {}, label), control);
}

/** @type {(label: string, ...elements: HTMLElement[]) => HTMLElement} */
function group(label, ...elements) {
  return label ? make("fieldset", {}, make("legend", {}, label), ...elements) : make("div", {}, ...elements);
}

/** @type {(label: string) => Field} */
function box(label) {
  const input = make("input", { type: "checkbox" });
  return { element: row(label, input), read: () => input.checked };
}

/**
 * An empty text is a value, so a box says whether there is one.
 * @type {(schema: Schema, label: string, absent: null | undefined) => Field}
 */
function optional(schema, label, absent) {
  const isSet = box(`with ${label}`);
  const field = fieldOf(schema, label);
  field.element.hidden = true;
  isSet.element.addEventListener("change", () => (field.element.hidden = !isSet.read()));
  return { element: group("", isSet.element, field.element), read: () => (isSet.read() ? field.read() : absent) };
}

/** @type {(schema: Schema, label: string) => Field} */
function object(schema, label) {
  const members = membersOf(schema).map(([name, member]) => {
    const isAlwaysSent = schema.required?.includes(name) || member.anyOf?.some(({ type }) => type === "null");
    return { name, ...(isAlwaysSent ? fieldOf(member, name) : optional(member, name, undefined)) };
  });
  return {
    element: group(label, ...members.map(({ element }) => element)),
    read: () => Object.fromEntries(members.map(({ name, read }) => [name, read()])),
  };
}

/** @type {(choices: Schema[], label: string) => Field} */
function oneOf(choices, label) {
  const names = choices.map((choice) => choice.enum?.join(" or ") ?? choice.required?.join(", ") ?? hint(choice));
  const select = make("select", {}, ...names.map((name) => new Option(name)));
  const fields = choices.map((choice) =>
    choice.enum?.length === 1 ? { element: make("div"), read: () => choice.enum?.[0] } : fieldOf(choice, ""),
  );
  const chosen = group("", fields[0].element);
  select.addEventListener("change", () => chosen.replaceChildren(fields[select.selectedIndex].element));
  return { element: group("", row(label, select), chosen), read: () => fields[select.selectedIndex].read() };
}

/** @type {(parts: Schema[], label: string) => Field} */
function tuple(parts, label) {
  const fields = parts.map((part, at) => fieldOf(part, String(at)));
  return { element: group(label, ...fields.map(({ element }) => element)), read: () => fields.map(({ read }) => read()) };
}

/** @type {(schema: Schema, label: string) => Field} */
function list({ items = {}, minItems, maxItems }, label) {
  /** @type {Field[]} */
  const fields = [];
  const rows = group("");
  const add = make("button", { type: "button" }, "Add");
  const remove = make("button", { type: "button" }, "Remove the last");
  const resize = (/** @type {number} */ count) => {
    while (fields.length < count) fields.push(fieldOf(items, String(fields.length)));
    fields.length = count;
    rows.replaceChildren(...fields.map(({ element }) => element));
    add.hidden = count >= Number(maxItems);
    remove.hidden = count <= Number(minItems);
    rows.dispatchEvent(new Event("input", { bubbles: true }));
  };
  add.addEventListener("click", () => resize(fields.length + 1));
  remove.addEventListener("click", () => resize(fields.length - 1));
  resize(Number(minItems));
  return { element: group(label, rows, make("p", { class: "buttons" }, add, remove)), read: () => fields.map(({ read }) => read()) };
}
