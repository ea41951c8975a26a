import type { ServiceKey } from "../../core/model/names.ts";

/** A name that does not exist stays subscribed for this long after its last request, so that retries are answered at once. */
const UNKNOWN_KEPT_MS = 600_000;

/** The services without endpoints in an agent's table, in the order in which it forgets them. */
export class UnusedServices {
  /** The control plane has forgotten them. */
  readonly #ended = new Set<ServiceKey>();
  /** Names that clients guess or misspell, with the time of the last request: the oldest first. */
  readonly #unknown = new Map<ServiceKey, number>();
  /** Their last instance has left. */
  readonly #empty = new Set<ServiceKey>();

  set(key: ServiceKey, state: "ended" | "unknown" | "empty", nowMs: number): void {
    this.delete(key);
    if (state === "unknown") this.#unknown.set(key, nowMs);
    else (state === "ended" ? this.#ended : this.#empty).add(key);
  }

  requested(key: ServiceKey, nowMs: number): void {
    if (this.#unknown.has(key) || this.#ended.has(key)) this.set(key, "unknown", nowMs);
  }

  delete(key: ServiceKey): void {
    this.#ended.delete(key);
    this.#unknown.delete(key);
    this.#empty.delete(key);
  }

  /** Those whose time is over. */
  *due(nowMs: number): Iterable<ServiceKey> {
    yield* this.#ended;
    for (const [key, requestedAtMs] of this.#unknown) {
      if (nowMs - requestedAtMs < UNKNOWN_KEPT_MS) return;
      yield key;
    }
  }

  /** For a table that is full. */
  *all(): Iterable<ServiceKey> {
    yield* this.#ended;
    yield* this.#unknown.keys();
    yield* this.#empty;
  }
}
