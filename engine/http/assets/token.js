// @ts-check
// Asks for a token when the replica wants one. It is kept for this tab only, and no other site can send it.

const KEPT = "assize-token";
const form = /** @type {HTMLFormElement} */ (document.getElementById("login"));
const input = /** @type {HTMLInputElement} */ (document.getElementById("token"));
const reason = /** @type {HTMLElement} */ (document.getElementById("login-reason"));

const caller = /** @type {HTMLElement} */ (document.getElementById("caller"));
const identity = /** @type {HTMLElement} */ (document.getElementById("identity"));
const signOut = /** @type {HTMLButtonElement} */ (document.getElementById("sign-out"));

/** Whether the replica was asked who this is, since it last refused. */
let isKnown = false;

signOut.addEventListener("click", () => {
  sessionStorage.removeItem(KEPT);
  location.reload();
});

// A link cannot carry the token, so the page fetches what it leads to.
for (const link of /** @type {NodeListOf<HTMLAnchorElement>} */ (document.querySelectorAll("footer a"))) {
  link.addEventListener("click", async (event) => {
    if (!sessionStorage.getItem(KEPT)) return;
    event.preventDefault();
    const text = await (await fetch(link.href, { headers: authorization() })).text();
    location.assign(URL.createObjectURL(new Blob([text], { type: "text/plain;charset=utf-8" })));
  });
}

/** Shows the identity, if the replica wants one. A certificate stays in the browser, so only a token can sign out. */
async function showIdentity() {
  try {
    const named = (await (await fetch("/v1/whoami", { headers: authorization() })).json()).identity;
    identity.textContent = named ?? "";
    caller.hidden = !named;
    signOut.hidden = !sessionStorage.getItem(KEPT);
  } catch {
    isKnown = false;
  }
}

form.addEventListener("submit", (event) => {
  event.preventDefault();
  sessionStorage.setItem(KEPT, input.value.trim());
  input.value = "";
  reason.textContent = "";
});

/** @returns {Record<string, string>} the headers of a request */
export function authorization() {
  const token = sessionStorage.getItem(KEPT);
  return token ? { authorization: `Bearer ${token}` } : {};
}

/**
 * Shows the form in place of the dashboard, or hides it.
 * @param {{ status: number, detail: string } | undefined} refused the replica's problem document
 * @param {boolean} isAnswered whether the replica has answered at all
 */
export function showLogin(refused, isAnswered) {
  if (refused) isKnown = false;
  else if (isAnswered && !isKnown) {
    isKnown = true;
    showIdentity();
  }
  const opens = refused && form.hidden;
  form.hidden = !refused;
  if (opens) input.focus();
  // Whoever has shown nothing yet has made no mistake.
  const words = refused && (refused.status === 403 || sessionStorage.getItem(KEPT)) ? `Refused: ${refused.detail}.` : "";
  if (reason.textContent !== words) reason.textContent = words;
}
