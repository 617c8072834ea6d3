// @ts-check
// A domain's values, exact and in words.

/**
 * What the engine uses of JSON Schema. Its numbers are texts here, as all are.
 * @typedef {{type?: string | string[], anyOf?: Schema[], enum?: string[], properties?: Record<string, Schema>,
 *   required?: string[], items?: Schema, prefixItems?: Schema[], minItems?: string, maxItems?: string, format?: string,
 *   "x-entity"?: string, "x-prefix"?: string, "x-key"?: Schema[], "x-query"?: boolean}} Schema
 */

/**
 * Numbers become their digits, because JavaScript would round a large balance.
 * @param {string} json
 * @returns {any}
 */
export function parse(json) {
  return JSON.parse(json.replace(/"(?:[^"\\]|\\.)*"|(-?\d[\d.eE+-]*)/g, (token, number) => (number ? `"${number}"` : token)));
}

/**
 * @param {unknown} value
 * @returns {string}
 */
export function shown(value) {
  if (value === null || typeof value !== "object") return visible(String(value ?? "none"));
  const inner = (/** @type {unknown} */ of) => (of && typeof of === "object" ? `(${shown(of)})` : shown(of));
  return (Array.isArray(value) ? value.map(inner) : Object.entries(value).map(([name, of]) => `${name} ${inner(of)}`)).join(", ");
}

/**
 * A user's text must not begin a line, or turn the digits beside it around.
 * @param {string} text
 * @returns {string}
 */
function visible(text) {
  return text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/**
 * Only `required` has the author's order. The optional members follow.
 * @param {Schema} schema of an object
 * @returns {[string, Schema][]}
 */
export function membersOf({ properties = {}, required = [] }) {
  return [...new Set([...required, ...Object.keys(properties)])].map((name) => [name, properties[name]]);
}
