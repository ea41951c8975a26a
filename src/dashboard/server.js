/** Where the browser keeps a token: until its tab is closed. */
const TOKEN = "weir-token";

/** Why the server gave no answer: `status` is 0 when it could not be reached. */
export class Refusal extends Error {
  /** @param {number} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** @param {string} token `""` forgets it */
export function keepToken(token) {
  if (token === "") sessionStorage.removeItem(TOKEN);
  else sessionStorage.setItem(TOKEN, token);
}

/**
 * Reads a page of the admin port.
 * @param {string} path with its query, without a slash at its start
 * @param {AbortSignal} signal
 * @returns {Promise<unknown>}
 * @throws {Refusal}
 */
export function read(path, signal) {
  return answerTo(path, { signal });
}

/**
 * Asks for a change with the fields that `POST /VERB` takes.
 * @param {import("./model/command-line.js").Change} change
 * @returns {Promise<unknown>}
 * @throws {Refusal}
 */
export function apply({ verb, ...fields }) {
  const headers = { "content-type": "application/json" };
  return answerTo(verb, { method: "POST", headers, body: JSON.stringify(fields) });
}

/** @param {string} path @param {RequestInit} init */
async function answerTo(path, init) {
  const token = sessionStorage.getItem(TOKEN);
  const headers = new Headers(init.headers);
  if (token !== null) headers.set("authorization", `Bearer ${token}`);
  const response = await fetch(path, { ...init, headers }).catch((/** @type {unknown} */ error) => {
    if (init.signal?.aborted === true) throw error;
    throw new Refusal(0, "the server is not responding");
  });
  if (response.ok) return response.json();
  throw new Refusal(response.status, (await response.text()).trim());
}
