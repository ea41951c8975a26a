import { findChangedRange } from "../../shared/core/changed-part.ts";
import type { Random } from "../../shared/core/random.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import type { BalancingPolicy } from "./policy.ts";
import { weightsOf, withoutZeroWeights } from "./weights.ts";

/** Multiples of the golden ratio are evenly spread modulo 1, so the turns of low-weight endpoints do not coincide. */
const GOLDEN = (Math.sqrt(5) - 1) / 2;

/**
 * Picks endpoints in proportion to their weights, evenly interleaved: with a total weight of W, shares are exact in any
 * W consecutive picks. An endpoint of weight w has w turns per unit of virtual time, and the earliest turn is next.
 * O(log n).
 * Source: Envoy, edf_scheduler.h (earliest deadline first).
 */
export class WeightedRoundRobin implements BalancingPolicy {
  #candidates: readonly EndpointLoad[] = [];
  #weights = new Float64Array(0);
  /** The virtual time of each endpoint's next turn. */
  #turns = new Float64Array(0);
  /** A binary min-heap of endpoint indices, ordered by next turn. */
  #heap = new Uint32Array(0);
  #now = 0;
  /** A random offset, so that agents started together do not all begin with the same endpoint. */
  #phase: number | undefined;

  /** Endpoints keep their place in the rotation. Otherwise frequent updates would favour the highest weight. */
  update(candidates: readonly EndpointLoad[]): void {
    const next = withoutZeroWeights(candidates);
    this.updateWeighted(next, weightsOf(next));
  }

  /** Like `update`, but with precomputed `withoutZeroWeights` and `weightsOf`. The caller must not modify the arrays. */
  updateWeighted(next: readonly EndpointLoad[], weights: Float64Array<ArrayBuffer>): void {
    const { start, formerEnd, nextEnd } = findChangedRange(this.#candidates, next);
    const moved = new Map(
      this.#candidates.slice(start, formerEnd).map((one, i) => [one, start + i]),
    );
    const turns = new Float64Array(next.length);
    next.forEach((load, i) => {
      const shifted = i < start ? i : i - nextEnd + formerEnd;
      const at = i < start || i >= nextEnd ? shifted : moved.get(load);
      const wait =
        at === undefined ? this.#shareAt(i) : this.#waitOf(at) * (this.#weights[at] ?? 1);
      turns[i] = wait / (weights[i] ?? 1);
    });
    this.#candidates = next;
    this.#weights = weights;
    this.#turns = turns;
    this.#now = 0;
    this.#order();
  }

  pick(_nowMs: number, random: Random): EndpointLoad | undefined {
    return this.#candidates[this.next(random)];
  }

  /** Advances to the next endpoint, and returns its index among the candidates that `withoutZeroWeights` keeps. */
  next(random: Random): number {
    if (this.#candidates.length < 2) return 0;
    if (this.#phase === undefined) this.#start(random());
    const next = this.#heap[0] ?? 0;
    this.#now = this.#turns[next] ?? 0;
    this.#turns[next] = this.#now + 1 / (this.#weights[next] ?? 1);
    this.#sink(0);
    return next;
  }

  #start(phase: number): void {
    this.#phase = phase;
    this.#turns = this.#weights.map((weight, i) => this.#shareAt(i) / weight);
    this.#order();
  }

  /** Returns the offset of an endpoint's first turn, as a fraction of its interval between turns. */
  #shareAt(index: number): number {
    return ((this.#phase ?? 0) + index * GOLDEN) % 1;
  }

  #waitOf(index: number): number {
    return (this.#turns[index] ?? 0) - this.#now;
  }

  #order(): void {
    this.#heap = new Uint32Array(this.#candidates.length);
    for (let i = 0; i < this.#heap.length; i++) this.#heap[i] = i;
    for (let at = (this.#heap.length >> 1) - 1; at >= 0; at--) this.#sink(at);
  }

  #sink(from: number): void {
    const heap = this.#heap;
    const turns = this.#turns;
    const index = heap[from] ?? 0;
    const turn = turns[index] ?? 0;
    let at = from;
    for (let child = 2 * at + 1; child < heap.length; child = 2 * at + 1) {
      const isRightFirst =
        child + 1 < heap.length &&
        (turns[heap[child + 1] ?? 0] ?? 0) < (turns[heap[child] ?? 0] ?? 0);
      if (isRightFirst) child += 1;
      const first = heap[child] ?? 0;
      if ((turns[first] ?? 0) >= turn) break;
      heap[at] = first;
      at = child;
    }
    heap[at] = index;
  }
}
