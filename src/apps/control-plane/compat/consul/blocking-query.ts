import { MeshError } from "../../../../core/model/mesh-error.ts";
import { invalidArgument } from "../../../../core/model/violations.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { HttpAnswer } from "../../../../ports/http-answer.ts";
import type { RegistryRequest } from "../../../../ports/registry-http.ts";
import type { WaitingQueries } from "../../waiting-queries.ts";
import { goDurationMs } from "./go-duration.ts";
import type { SharedAnswer } from "./shared-answer.ts";

/** Source: developer.hashicorp.com/consul/api-docs/features/blocking. */
const DEFAULT_WAIT_MS = 300_000;
const MAX_WAIT_MS = 600_000;

/**
 * Answers once the index is another one than the caller knows, or after `wait`.
 *
 * Until this replica has settled it may lack instances, and Consul's clients take every list for the truth: an empty one ends
 * their traffic, but after an error or without an answer they keep what they have. So a query that can wait waits for that, if it
 * would get an empty list, or comes with an index of another run or replica; and an empty list is an error.
 */
export async function answerQuery(
  answer: SharedAnswer,
  { caller, query, signal }: Pick<RegistryRequest, "caller" | "query" | "signal">,
  { clock, waiting }: { readonly clock: Clock; readonly waiting: WaitingQueries },
): Promise<HttpAnswer> {
  const known = indexIn(query);
  const late = new AbortController();
  const end = (): void => late.abort();
  const cancel = clock.after(waitIn(query), end);
  if (signal.aborted) end();
  signal.addEventListener("abort", end, { once: true });
  try {
    for (;;) {
      await answer.refresh(caller, known, signal);
      const isSure = answer.isComplete || (!answer.isEmpty && answer.hasGiven(known));
      if (late.signal.aborted || (isSure && answer.index !== known)) break;
      if (!query.has("index") && !query.has("wait")) break;
      await waiting.run(() => answer.change(caller, late.signal));
    }
  } finally {
    cancel();
    signal.removeEventListener("abort", end);
  }
  if (answer.isEmpty && !answer.isComplete) throw unsettled();
  return {
    status: 200,
    body: answer.body,
    contentType: "application/json",
    headers: {
      "x-consul-index": String(answer.index),
      "x-consul-knownleader": "true",
      "x-consul-lastcontact": "0",
    },
  };
}

function unsettled(): MeshError {
  return new MeshError(
    "NOT_SYNCED",
    "this server knows of no such instance, but it started a moment ago, or is cut off from its peers, and may not have heard of all: ask again soon",
  );
}

function indexIn(query: URLSearchParams): number {
  const text = query.get("index") || "0";
  if (/^\d{1,20}$/.test(text)) return Number(text);
  const description = "must be the X-Consul-Index of an earlier answer";
  throw invalidArgument([{ field: "index", description }]);
}

function waitIn(query: URLSearchParams): number {
  const text = query.get("wait") || "0s";
  const ms = goDurationMs(text);
  if (ms !== undefined) return Math.min(ms || DEFAULT_WAIT_MS, MAX_WAIT_MS);
  throw invalidArgument([{ field: "wait", description: "must be a duration like 2s or 5m" }]);
}
