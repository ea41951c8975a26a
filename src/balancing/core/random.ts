import type { Random } from "../../shared/core/random.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import type { BalancingPolicy } from "./policy.ts";
import { WeightedLottery } from "./weighted-lottery.ts";
import { weightsOf, withoutZeroWeights } from "./weights.ts";

/** Picks a random endpoint, with a probability proportional to its weight. Stateless, so agents do not synchronise. */
export class RandomPolicy implements BalancingPolicy {
  #candidates: readonly EndpointLoad[] = [];
  readonly #lottery = new WeightedLottery();

  update(candidates: readonly EndpointLoad[]): void {
    this.#candidates = withoutZeroWeights(candidates);
    this.#lottery.update(weightsOf(this.#candidates));
  }

  pick(_nowMs: number, random: Random): EndpointLoad | undefined {
    if (this.#candidates.length < 2) return this.#candidates[0];
    return this.#candidates[this.#lottery.draw(random)];
  }
}
