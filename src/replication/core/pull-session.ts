import type { OriginPosition } from "../../shared/core/version-vector.ts";
import type { PullChunk, PullRequest, StateEntry } from "./messages.ts";

/** The limit on concurrent chunk requests. Four chunks of 256 KiB hide the round trip without overloading the peer. */
export const MAX_CHUNKS_IN_FLIGHT = 4;

/** The timeout for one chunk, far above its round trip over a slow link. */
const CHUNK_TIMEOUT_MS = 2_000;
/** After this many attempts the session is abandoned and another server is asked. */
const MAX_ATTEMPTS = 3;
/** The maximum number of chunks: 16 GiB at 256 KiB each. A higher count means a corrupt message. */
const MAX_CHUNKS = 65_536;

/**
 * `more`: chunks are missing. `done`: all chunks arrived. `broken`: the chunks are inconsistent, or the server
 * dropped the session; start again. `too-old`, `other-epoch`: the server's status.
 */
export type PullSessionState = "more" | "done" | "broken" | "too-old" | "other-epoch";

interface Asked {
  readonly sentMs: number;
  readonly attempts: number;
}

export class PullSession {
  readonly #request: PullRequest;
  readonly #chunks: (PullChunk | undefined)[] = [];
  readonly #asked = new Map<number, Asked>();
  #receivedCount = 0;
  #nextChunk = 0;
  #first: PullChunk | undefined;

  /** @param request the request for the first chunk */
  constructor(request: PullRequest) {
    this.#request = request;
  }

  get request(): PullRequest {
    return this.#request;
  }

  /** The requests to send now. The first chunk is requested alone, because it contains the number of chunks. */
  takeRequests(nowMs: number): PullRequest[] {
    const requests: PullRequest[] = [];
    for (const [chunk, { sentMs, attempts }] of this.#asked) {
      if (nowMs - sentMs >= CHUNK_TIMEOUT_MS) requests.push(this.#ask(chunk, attempts + 1, nowMs));
    }
    const end = this.#first?.chunkCount ?? 1;
    while (this.#nextChunk < end && this.#asked.size < MAX_CHUNKS_IN_FLIGHT) {
      requests.push(this.#ask(this.#nextChunk++, 1, nowMs));
    }
    return requests;
  }

  /** When the next missing chunk is requested again. */
  get dueMs(): number {
    let due = Number.POSITIVE_INFINITY;
    for (const { sentMs } of this.#asked.values()) due = Math.min(due, sentMs + CHUNK_TIMEOUT_MS);
    return due;
  }

  /** True when a chunk is still missing after the last attempt. */
  isExhausted(nowMs: number): boolean {
    for (const { sentMs, attempts } of this.#asked.values()) {
      if (attempts >= MAX_ATTEMPTS && nowMs - sentMs >= CHUNK_TIMEOUT_MS) return true;
    }
    return false;
  }

  accept(chunk: PullChunk): PullSessionState {
    if (chunk.status !== "ok") return chunk.status === "unknown-session" ? "broken" : chunk.status;
    const first = this.#first ?? chunk;
    const isSame = chunk.chunkCount === first.chunkCount;
    const isWithin = chunk.chunk < chunk.chunkCount && chunk.chunkCount <= MAX_CHUNKS;
    if (!isSame || !isWithin) return "broken";
    this.#first = first;
    if (this.#asked.delete(chunk.chunk) && this.#chunks[chunk.chunk] === undefined) {
      this.#chunks[chunk.chunk] = chunk;
      this.#receivedCount++;
    }
    return this.isComplete ? "done" : "more";
  }

  get isComplete(): boolean {
    return this.#receivedCount === this.#first?.chunkCount;
  }

  get differing(): readonly number[] {
    return this.#first?.differing ?? [];
  }

  /** The server's position in each replica's change log when the session began. */
  get known(): readonly OriginPosition[] {
    return this.#first?.known ?? [];
  }

  entries(): StateEntry[] {
    return this.#chunks.flatMap((chunk) => chunk?.entries ?? []);
  }

  #ask(chunk: number, attempts: number, nowMs: number): PullRequest {
    this.#asked.set(chunk, { sentMs: nowMs, attempts });
    return { ...this.#request, chunk };
  }
}
