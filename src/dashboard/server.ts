import type { Change } from "./model/command-line.ts";

/** Where the browser keeps a token: until its tab is closed. */
const TOKEN = "weir-token";

/** Why the server gave no answer: `status` is 0 when it could not be reached. */
export class Refusal extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** @param token `""` forgets it */
export function keepToken(token: string): void {
  if (token === "") sessionStorage.removeItem(TOKEN);
  else sessionStorage.setItem(TOKEN, token);
}

/**
 * Reads a page of the admin port.
 * @param path with its query, without a slash at its start
 * @throws `Refusal`
 */
export function read(path: string, signal: AbortSignal): Promise<unknown> {
  return answerTo(path, { signal });
}

/**
 * Asks for a change with the fields that `POST /VERB` takes.
 * @throws `Refusal`
 */
export function apply({ verb, ...fields }: Change): Promise<unknown> {
  const headers = { "content-type": "application/json" };
  return answerTo(verb, { method: "POST", headers, body: JSON.stringify(fields) });
}

async function answerTo(path: string, init: RequestInit): Promise<unknown> {
  const token = sessionStorage.getItem(TOKEN);
  const headers = new Headers(init.headers);
  if (token !== null) headers.set("authorization", `Bearer ${token}`);
  const response = await fetch(path, { ...init, headers }).catch((error: unknown) => {
    if (init.signal?.aborted === true) throw error;
    throw new Refusal(0, "the server is not responding");
  });
  if (response.ok) return response.json();
  throw new Refusal(response.status, (await response.text()).trim());
}
