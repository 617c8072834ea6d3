// @ts-check
// One request with the caller's token, so its rights and the audit log apply as to any client.

import { authorization } from "./token.js";
import { parse } from "./values.js";

/** The replica has answered with a problem document. */
export class Problem extends Error {
  /**
   * @param {number} status
   * @param {{title: string, detail: string}} document
   */
  constructor(status, { title, detail }) {
    super(`${title}: ${detail}`);
    this.status = status;
  }
}

/**
 * @param {string} path
 * @param {{body?: object, signal?: AbortSignal}} options with a body it is a POST
 * @returns {Promise<any>} the answer, with its numbers as texts
 */
export async function ask(path, { body, signal } = {}) {
  const post = body && { method: "POST", body: JSON.stringify(body) };
  const headers = { ...authorization(), ...(body && { "content-type": "application/json" }) };
  const response = await fetch(path, { cache: "no-store", headers, signal, ...post });
  const answer = parse(await response.text());
  if (!response.ok) throw new Problem(response.status, answer);
  return answer;
}

/**
 * @param {unknown} error of `ask`
 * @returns {string}
 */
export function inWords(error) {
  return error instanceof Problem ? error.message : "The replica has not answered.";
}
