// Asks for a token when the replica wants one. It is kept for this tab only, and no other site can send it.

const KEPT = "assize-token";
const form = /** @type {HTMLFormElement} */ (document.getElementById("login"));
const input = /** @type {HTMLInputElement} */ (document.getElementById("token"));
const reason = /** @type {HTMLElement} */ (document.getElementById("login-reason"));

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
 */
export function showLogin(refused) {
  const opens = refused && form.hidden;
  form.hidden = !refused;
  if (opens) input.focus();
  // Whoever has shown nothing yet has made no mistake.
  const words = refused && (refused.status === 403 || sessionStorage.getItem(KEPT)) ? `Refused: ${refused.detail}.` : "";
  if (reason.textContent !== words) reason.textContent = words;
}
