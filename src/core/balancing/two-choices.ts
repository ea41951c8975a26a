import type { Random } from "../model/random.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import { claimsOwedTurns, passTurn, TURNS_PER_REQUEST } from "./owed-turns.ts";
import type { Policy } from "./policy.ts";
import { WeightedLottery } from "./weighted-lottery.ts";
import { WeightedRoundRobin } from "./weighted-round-robin.ts";
import { isOfSimilarWeight, weightOf, weightsOf, withoutZeroWeights } from "./weights.ts";

/** Where a draw lies within its part is independent of which part that is. */
const PARTS = 65_536;

/**
 * Weighted round robin, in which one other endpoint may take the turn if it is less loaded, or better. Equal endpoints take as
 * many turns from each other as they lose, so their shares follow their weights. Unlike a global minimum, it does not stampede
 * one idle endpoint.
 * Source: Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing", 2001.
 */
export class TwoChoices implements Policy {
  readonly #usesSpeed: boolean;
  #candidates: readonly EndpointLoad[] = [];
  #totalWeight = 0;
  readonly #turns = new WeightedRoundRobin();
  readonly #lottery = new WeightedLottery();
  #turn = 0;

  /** @param by `time` also avoids endpoints that respond more slowly */
  constructor(by: "requests" | "time") {
    this.#usesSpeed = by === "time";
  }

  update(candidates: readonly EndpointLoad[]): void {
    this.#candidates = withoutZeroWeights(candidates);
    const weights = weightsOf(this.#candidates);
    this.#totalWeight = weights.reduce((sum, weight) => sum + weight, 0);
    this.#turns.updateWeighted(this.#candidates, weights);
    this.#lottery.update(weights);
  }

  pick(_nowMs: number, random: Random): EndpointLoad | undefined {
    const holder = this.nextHolder(random);
    const challenger = this.challenger(random);
    if (holder === undefined || challenger === undefined) return holder;
    return this.winner(holder, challenger, random);
  }

  /** The first step of a pick: the endpoint whose turn it is. */
  nextHolder(random: Random): EndpointLoad | undefined {
    this.#turn = this.#turns.next(random);
    return this.#candidates[this.#turn];
  }

  /** The second step: any other endpoint, drawn by weight. */
  challenger(random: Random): EndpointLoad | undefined {
    if (this.#candidates.length < 2) return undefined;
    return this.#candidates[this.#lottery.drawOther(random, this.#turn)];
  }

  /** The last step. */
  winner(holder: EndpointLoad, challenger: EndpointLoad, random: Random): EndpointLoad {
    if (challenger.isFailing && !holder.isFailing) return holder;
    // An endpoint of three times the weight is compared as one of three, among which its requests are spread.
    const unit = Math.min(weightOf(holder), weightOf(challenger));
    const holderPart = unit / weightOf(holder);
    const challengerPart = unit / weightOf(challenger);
    // One draw serves three decisions: V8 would not inline more calls, and then allocate their results.
    const draw = random();
    const rounding = draw * PARTS - Math.floor(draw * PARTS);
    const held = Math.floor(holder.inFlight * holderPart + rounding);
    const offered = Math.floor(challenger.inFlight * challengerPart + rounding);
    let quality = holder.reliability / challenger.reliability;
    if (this.#usesSpeed) {
      // Wrong guesses cancel out between equals. A light endpoint would lose more by them than it gains.
      const isEqual = isOfSimilarWeight(holder, challenger);
      quality *= isEqual
        ? holder.likelySpeed / challenger.likelySpeed
        : holder.speed / challenger.speed;
    }
    if ((offered + 1) * quality > held + 1) return holder;

    // A light endpoint challenges a heavy one more often than the other way round. Source: Metropolis and Hastings.
    const total = this.#totalWeight;
    const chance = Math.min(1, (total - weightOf(holder)) / (total - weightOf(challenger)));
    const weightLost = (1 - quality) * chance;
    if (quality < 1 && draw * (quality + weightLost) < weightLost) return challenger;

    const owed = holder.owedTurns * holderPart - challenger.owedTurns * challengerPart;
    const lead = held - offered - (claimsOwedTurns(holder) ? owed / TURNS_PER_REQUEST : 0);
    const isFarBehind = held > 2 * (offered + 1);
    if (lead < 0.5 || (!isFarBehind && 1 - draw > chance)) return holder;
    return passTurn(holder, challenger);
  }
}
