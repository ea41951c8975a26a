import type { Endpoint } from "../../../../core/model/endpoint.ts";
import { MAX_WEIGHT } from "../../../../core/model/validate-instance.ts";
import type { ExplainedWeight, WeightSource } from "../../../../core/model/weight-source.ts";

/** Each step of a slow start is an update for every client. */
const SLOW_START_STEPS = 10;

/** From this weight on, rounding changes a step of a slow start by at most a tenth. */
const SMALL_WEIGHT = 50;

/** The weight of the instances that have all of these labels. */
export interface LabelWeight {
  readonly match: Readonly<Record<string, string>>;
  readonly weight: number;
}

/** What operators set for one service. An id takes precedence over labels, and a later rule over an earlier one. */
export interface OperatorWeights {
  readonly instances?: Readonly<Record<string, number>> | undefined;
  readonly labels?: readonly LabelWeight[] | undefined;
}

/** Everything that changes the weights of one service. */
export interface WeightSettings extends OperatorWeights {
  readonly isAuto: boolean;
  /** 0 for none. */
  readonly slowStartMs: number;
}

/** What an instance's weight is made of. */
export interface WeightParts {
  readonly base: number;
  readonly source: WeightSource;
  readonly rule?: LabelWeight;
  /** `undefined` without a current measurement. */
  readonly loadFactor: number | undefined;
  readonly startFactor: number;
  /** Multiplies all weights of the service. Default: 1. */
  readonly scale?: number;
}

export function baseWeight(
  { id, weight, metadata }: Endpoint,
  { instances = {}, labels = [] }: OperatorWeights,
): Pick<WeightParts, "base" | "source" | "rule"> {
  const own = Object.hasOwn(instances, id) ? instances[id] : undefined;
  if (own !== undefined) return { base: own, source: "instance" };
  const rule = labels.findLast(({ match }) => hasLabels(metadata, match));
  if (rule === undefined) return { base: weight, source: "registration" };
  return { base: rule.weight, source: "label", rule };
}

export function hasLabels(metadata: Endpoint["metadata"], match: LabelWeight["match"]): boolean {
  return Object.entries(match).every(([key, value]) => metadata.get(key) === value);
}

/** From a tenth at the start to 1 at the end of the slow start. */
export function startFactor(ageMs: number, slowStartMs: number): number {
  if (ageMs >= slowStartMs || slowStartMs === 0) return 1;
  return Math.max(1, Math.floor((SLOW_START_STEPS * ageMs) / slowStartMs)) / SLOW_START_STEPS;
}

/**
 * Weights are integers, so a small one has no room for the steps of a slow start. Multiplying all weights of the service
 * makes room and keeps their proportions.
 *
 * @param parts of all instances of the service
 */
export function scaleFor(parts: readonly WeightParts[]): number {
  const isTooCoarse = ({ base, startFactor }: WeightParts): boolean =>
    startFactor < 1 && base < SMALL_WEIGHT && base % SLOW_START_STEPS !== 0;
  if (!parts.some(isTooCoarse)) return 1;
  const largest = parts.reduce(
    (most, { base, loadFactor = 1 }) => Math.max(most, base * loadFactor),
    1,
  );
  return Math.max(1, Math.min(SLOW_START_STEPS, Math.floor(MAX_WEIGHT / largest)));
}

/** Only a registration or an operator makes a weight 0, which takes an instance out. */
export function weightOf({ base, loadFactor = 1, startFactor, scale = 1 }: WeightParts): number {
  if (base === 0) return 0;
  return Math.min(MAX_WEIGHT, Math.max(1, Math.round(base * scale * loadFactor * startFactor)));
}

export function explainWeight(parts: WeightParts, isAuto: boolean): ExplainedWeight {
  const { base, source, rule, loadFactor, startFactor, scale = 1 } = parts;
  const labels = Object.entries(rule?.match ?? {}).map((pair) => pair.join("="));
  const origin = {
    registration: "registered",
    instance: "set by an operator",
    label: `set for ${labels.join(",")}`,
  };
  const why = [`${base} ${origin[source]}`];
  if (loadFactor !== undefined) why.push(`x ${loadFactor.toFixed(2)} by load`);
  else if (isAuto) why.push("no recent load figures");
  if (startFactor < 1) why.push(`x ${startFactor} in slow start`);
  if (scale > 1) why.push(`x ${scale} for all instances during a slow start`);
  return { weight: weightOf(parts), source, why: why.join(", ") };
}
