import type { Random } from "../../shared/core/random.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import type { BalancingPolicy } from "./policy.ts";
import { withoutZeroWeights } from "./weights.ts";

/**
 * Picks each endpoint in turn, ignoring load, latency and weight. Starts at a random endpoint, so that agents started
 * together do not all begin with the first endpoint.
 */
export class RoundRobin implements BalancingPolicy {
  #candidates: readonly EndpointLoad[] = [];
  /** The index of the next pick; negative before the first pick. */
  #next = -1;

  /** Continues with the endpoint that was next or, if it was removed, at the same index. */
  update(candidates: readonly EndpointLoad[]): void {
    const next = this.#candidates[this.#next];
    this.#candidates = withoutZeroWeights(candidates);
    if (next === undefined) return;
    const moved = this.#candidates.indexOf(next);
    this.#next = moved >= 0 ? moved : this.#next % Math.max(1, this.#candidates.length);
  }

  pick(_nowMs: number, random: Random): EndpointLoad | undefined {
    const count = this.#candidates.length;
    if (count === 0) return undefined;
    if (this.#next < 0) this.#next = Math.floor(random() * count);
    const index = this.#next < count ? this.#next : 0;
    this.#next = index + 1 < count ? index + 1 : 0;
    return this.#candidates[index];
  }
}
