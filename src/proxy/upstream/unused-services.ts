import type { ServiceKey } from "../../shared/core/names.ts";

/** How long a nonexistent name stays subscribed after its last request, so that retries fail immediately. */
const UNKNOWN_KEPT_MS = 600_000;

/** The services without endpoints in an agent's table, in eviction order. */
export class UnusedServices {
  /** Services that the control plane has forgotten. */
  readonly #ended = new Set<ServiceKey>();
  /** Requested services that do not exist, such as typos, with the time of the last request. Oldest first. */
  readonly #unknown = new Map<ServiceKey, number>();
  /** Services whose last instance was removed. */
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

  *due(nowMs: number): Iterable<ServiceKey> {
    yield* this.#ended;
    for (const [key, requestedAtMs] of this.#unknown) {
      if (nowMs - requestedAtMs < UNKNOWN_KEPT_MS) return;
      yield key;
    }
  }

  /** Yields all unused services in eviction order, to make room in a full table. */
  *all(): Iterable<ServiceKey> {
    yield* this.#ended;
    yield* this.#unknown.keys();
    yield* this.#empty;
  }
}
