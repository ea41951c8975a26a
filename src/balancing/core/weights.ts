import type { EndpointLoad } from "./endpoint-load.ts";

/** Drops candidates of weight 0, unless all have weight 0: then all are kept and count equally. */
export function withoutZeroWeights(candidates: readonly EndpointLoad[]): readonly EndpointLoad[] {
  const weighted = candidates.filter(({ endpoint }) => endpoint.weight > 0);
  return weighted.length === 0 ? [...candidates] : weighted;
}

/** Returns the endpoint's weight, but at least 1, so that it can be a divisor. */
export function weightOf(load: EndpointLoad): number {
  return Math.max(1, load.endpoint.weight);
}

/** Returns the weights as a contiguous array, so that a scan of 10,000 endpoints touches few cache lines. */
export function weightsOf(candidates: readonly EndpointLoad[]): Float64Array<ArrayBuffer> {
  // `Float64Array.from` with a function takes ten times as long.
  return new Float64Array(candidates.map(weightOf));
}

/** Weights within this factor count as equal. Traffic shares then stay well within 20 % of their targets. */
const SIMILAR = 1.15;

export function isOfSimilarWeight(a: EndpointLoad, b: EndpointLoad): boolean {
  return weightOf(a) <= SIMILAR * weightOf(b) && weightOf(b) <= SIMILAR * weightOf(a);
}
