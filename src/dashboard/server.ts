import type { OperatorChange } from "./model/command-line.ts";

/** The key of the token in `sessionStorage`, which the browser clears when the tab closes. */
const TOKEN = "weir-token";

/** Long enough for a large page on a slow link. A drain also waits for up to 30 seconds. */
const TIMEOUT_MS = { page: 30_000, change: 10_000, drain: 45_000 };

/** `status` is 0 if the server did not respond. */
export class RequestError extends Error {
  readonly status: number;

  constructor(status: number, message = "the server is not responding") {
    super(message);
    this.status = status;
  }
}

/** Saves the admin token for this tab. An empty string removes the token. */
export function storeToken(token: string): void {
  if (token === "") sessionStorage.removeItem(TOKEN);
  else sessionStorage.setItem(TOKEN, token);
}

export function hasToken(): boolean {
  return sessionStorage.getItem(TOKEN) !== null;
}

/** Fetches JSON from the admin port, or rejects with a `RequestError`. `path` has no leading slash. */
export function fetchAdminPage(path: string, signal: AbortSignal): Promise<unknown> {
  return fetchJson(path, {
    signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS.page)]),
  });
}

/** Sends a change to the admin port as `POST /VERB`. Rejects with a `RequestError` on failure. */
export async function applyChange({ verb, ...fields }: OperatorChange): Promise<unknown> {
  // A hung server would apply the change whenever it resumes, possibly long after the operator has given up.
  await fetchJson("version", { signal: AbortSignal.timeout(TIMEOUT_MS.change) }).catch(
    explainSilence("The server is not responding, so the change was not sent."),
  );
  return fetchJson(verb, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(fields),
    signal: AbortSignal.timeout(verb === "drain" ? TIMEOUT_MS.drain : TIMEOUT_MS.change),
  }).catch(
    explainSilence(
      "The server has not confirmed the change. It may have applied the change, or may still apply it.",
    ),
  );
}

function explainSilence(message: string): (error: RequestError) => never {
  return (error) => {
    throw error.status === 0 ? new RequestError(0, message) : error;
  };
}

async function fetchJson(path: string, init: RequestInit): Promise<unknown> {
  const token = sessionStorage.getItem(TOKEN);
  const headers = new Headers(init.headers);
  if (token !== null) headers.set("authorization", `Bearer ${token}`);
  let response: Response;
  let body: string;
  try {
    // Without `no-store`, a browser holds a request back until an earlier request for the same address has ended.
    response = await fetch(path, { ...init, headers, cache: "no-store" });
    body = await response.text();
  } catch {
    throw new RequestError(0);
  }
  if (!response.ok) throw new RequestError(response.status, body.trim());
  try {
    return JSON.parse(body);
  } catch {
    throw new RequestError(502, "the response is not JSON; a proxy may be asking for a login");
  }
}
