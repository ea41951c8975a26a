import type { Random } from "../../shared/core/random.ts";

/**
 * Draws an index with a probability proportional to its weight, in O(1), by the alias method: each column holds its own
 * share and part of one other column's share. Equal weights need no table.
 * Source: Vose, "A linear algorithm for generating random numbers with a given distribution", 1991.
 */
export class WeightedLottery {
  #size = 0;
  /** For each column, the probability of drawing its own index instead of its alias. Empty if all weights are equal. */
  #keep = new Float64Array(0);
  #alias = new Uint32Array(0);
  /** The index that has over half of the total weight, or -1. `#rest` draws among the others, to avoid many redraws. */
  #dominant = -1;
  #rest: WeightedLottery | undefined;

  update(weights: Float64Array): void {
    this.#fill(weights);
    const total = weights.reduce((sum, weight) => sum + weight, 0);
    this.#dominant = weights.findIndex((weight) => 2 * weight > total);
    if (this.#dominant < 0) return;
    this.#rest = new WeightedLottery();
    this.#rest.#fill(weights.filter((_, index) => index !== this.#dominant));
  }

  #fill(weights: Float64Array): void {
    this.#size = weights.length;
    const first = weights[0] ?? 0;
    if (weights.every((weight) => weight === first)) {
      this.#keep = new Float64Array(0);
      this.#alias = new Uint32Array(0);
      return;
    }
    this.#build(weights);
  }

  /** Draws an index. Requires at least one weight. */
  draw(random: Random): number {
    const ticket = random() * this.#size;
    const column = Math.floor(ticket);
    if (this.#keep.length === 0) return column;
    // The fractional part of the draw is also uniform, so one call of `random` is enough.
    return ticket - column < (this.#keep[column] ?? 1) ? column : (this.#alias[column] ?? column);
  }

  /** Draws an index other than `first`. Requires at least two weights. */
  drawOther(random: Random, first: number): number {
    if (first === this.#dominant && this.#rest !== undefined) {
      const slot = this.#rest.draw(random);
      return slot < first ? slot : slot + 1;
    }
    if (this.#keep.length > 0) {
      const index = this.draw(random);
      // Draws again if the index is `first`. On average, that happens in at most half of the draws.
      return index === first ? this.drawOther(random, first) : index;
    }
    // Draws from `size - 1` slots and skips `first`, which gives an unbiased other index without a loop.
    const slot = Math.floor(random() * (this.#size - 1));
    return slot < first ? slot : slot + 1;
  }

  #build(weights: Float64Array): void {
    const size = weights.length;
    const total = weights.reduce((sum, weight) => sum + weight, 0);
    const share = weights.map((weight) => (weight * size) / total);
    this.#keep = new Float64Array(size).fill(1);
    this.#alias = Uint32Array.from(weights, (_, index) => index);
    const small: number[] = [];
    const large: number[] = [];
    for (let index = 0; index < size; index++) {
      if ((share[index] ?? 0) < 1) small.push(index);
      else large.push(index);
    }
    for (let poor = small.pop(); poor !== undefined; poor = small.pop()) {
      const rich = large.pop();
      // Rounding errors can leave a column without an alias. That column keeps all its draws.
      if (rich === undefined) break;
      this.#keep[poor] = share[poor] ?? 1;
      this.#alias[poor] = rich;
      const left = (share[rich] ?? 0) - (1 - (share[poor] ?? 0));
      share[rich] = left;
      if (left < 1) small.push(rich);
      else large.push(rich);
    }
  }
}
