// Asks one address each second, while somebody looks.

import { authorization } from "./token.js";

/**
 * Calls `take` with { document }, { refused } or { problem } after every question, and asks again a second after the last one was
 * asked, or at once if its answer took longer. Stops while the page is hidden, and after a refusal until a token is entered:
 * each try is a line in the audit log.
 */
export function poll(address, every_ms, timeout_ms, take) {
  let asking = false;
  let timer = null;
  const ask = async () => {
    if (asking || document.hidden) return;
    asking = true;
    clearTimeout(timer);
    const began = performance.now();
    const answered = await answer(address, timeout_ms);
    try {
      take(answered);
    } finally {
      // A fault in what is shown shows in the console, and the next answer may be shown.
      asking = false;
      if (!answered.refused) timer = setTimeout(ask, Math.max(0, began + every_ms - performance.now()));
    }
  };
  document.addEventListener("visibilitychange", ask);
  document.addEventListener("submit", ask);
  ask();
}

async function answer(address, timeout_ms) {
  try {
    const signal = AbortSignal.timeout(timeout_ms);
    const response = await fetch(address, { cache: "no-store", headers: authorization(), signal });
    if ([401, 403].includes(response.status)) return { refused: await response.json() };
    if (!response.ok) return { problem: `it answered ${response.status}` };
    return { document: await response.json() };
  } catch (error) {
    const late = error.name === "TimeoutError";
    return { problem: late ? `no answer within ${timeout_ms / 1000} s` : "no connection" };
  }
}
