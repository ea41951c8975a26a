import type { OperatorChange } from "./model/command-line.ts";

/** The key of the token in `sessionStorage`, which the browser clears when the tab closes. */
const TOKEN = "weir-token";

/** `status` is 0 if the server was unreachable. */
export class RequestError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Saves the admin token for this tab. An empty string removes the token. */
export function storeToken(token: string): void {
  if (token === "") sessionStorage.removeItem(TOKEN);
  else sessionStorage.setItem(TOKEN, token);
}

/** Fetches JSON from the admin port, or rejects with a `RequestError`. `path` has no leading slash. */
export function fetchAdminPage(path: string, signal: AbortSignal): Promise<unknown> {
  return fetchJson(path, { signal });
}

/** Sends a change to the admin port as `POST /VERB`. Rejects with a `RequestError` on failure. */
export function applyChange({ verb, ...fields }: OperatorChange): Promise<unknown> {
  const headers = { "content-type": "application/json" };
  return fetchJson(verb, { method: "POST", headers, body: JSON.stringify(fields) });
}

async function fetchJson(path: string, init: RequestInit): Promise<unknown> {
  const token = sessionStorage.getItem(TOKEN);
  const headers = new Headers(init.headers);
  if (token !== null) headers.set("authorization", `Bearer ${token}`);
  const response = await fetch(path, { ...init, headers }).catch((error: unknown) => {
    if (init.signal?.aborted === true) throw error;
    throw new RequestError(0, "the server is not responding");
  });
  if (response.ok) return response.json();
  throw new RequestError(response.status, (await response.text()).trim());
}
