import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import { MAX_WEIGHT } from "../../../../shared/core/validate-instance.ts";
import type { ExplainedWeight, WeightSource } from "../../../../shared/core/weight-source.ts";

/** The number of steps is small, because each step sends an update to every client. */
const SLOW_START_STEPS = 10;

/** At or above this weight, rounding changes a slow start step by at most 10 %. */
const SMALL_WEIGHT = 50;

export interface LabelWeight {
  readonly match: Readonly<Record<string, string>>;
  readonly weight: number;
}

/** A service's weight overrides. An instance id takes precedence over labels, and later label rules win. */
export interface OperatorWeights {
  readonly instances?: Readonly<Record<string, number>> | undefined;
  readonly labels?: readonly LabelWeight[] | undefined;
}

export interface WeightSettings extends OperatorWeights {
  readonly isAuto: boolean;
  /** 0 disables slow start. */
  readonly slowStartMs: number;
}

export interface WeightInputs {
  readonly base: number;
  readonly source: WeightSource;
  readonly rule?: LabelWeight;
  /** `undefined` if the instance has no recent load measurement. */
  readonly loadFactor: number | undefined;
  readonly startFactor: number;
  /** Multiplies all weights of the service. Default: 1. */
  readonly scale?: number;
}

export function baseWeight(
  { id, weight, metadata }: Endpoint,
  { instances = {}, labels = [] }: OperatorWeights,
): Pick<WeightInputs, "base" | "source" | "rule"> {
  const own = Object.hasOwn(instances, id) ? instances[id] : undefined;
  if (own !== undefined) return { base: own, source: "instance" };
  const rule = labels.findLast(({ match }) => hasLabels(metadata, match));
  if (rule === undefined) return { base: weight, source: "registration" };
  return { base: rule.weight, source: "label", rule };
}

export function hasLabels(metadata: Endpoint["metadata"], match: LabelWeight["match"]): boolean {
  return Object.entries(match).every(([key, value]) => metadata.get(key) === value);
}

/** The slow start multiplier, which rises in steps from 0.1 to 1. */
export function slowStartFactor(ageMs: number, slowStartMs: number): number {
  if (ageMs >= slowStartMs || slowStartMs === 0) return 1;
  return Math.max(1, Math.floor((SLOW_START_STEPS * ageMs) / slowStartMs)) / SLOW_START_STEPS;
}

/**
 * Returns a multiplier for all weights of a service. Weights are integers, so a small weight cannot be divided into
 * slow start steps. Scaling all weights allows the steps and keeps the proportions.
 * @param parts the weight inputs of every instance of the service
 */
export function slowStartWeightScale(parts: readonly WeightInputs[]): number {
  const isTooCoarse = ({ base, startFactor }: WeightInputs): boolean =>
    startFactor < 1 && base < SMALL_WEIGHT && base % SLOW_START_STEPS !== 0;
  if (!parts.some(isTooCoarse)) return 1;
  const largest = parts.reduce(
    (most, { base, loadFactor = 1 }) => Math.max(most, base * loadFactor),
    1,
  );
  return Math.max(1, Math.min(SLOW_START_STEPS, Math.floor(MAX_WEIGHT / largest)));
}

/** Returns the effective weight. The result is 0, which excludes the instance, only if the base weight is 0. */
export function effectiveWeightOf({
  base,
  loadFactor = 1,
  startFactor,
  scale = 1,
}: WeightInputs): number {
  if (base === 0) return 0;
  return Math.min(MAX_WEIGHT, Math.max(1, Math.round(base * scale * loadFactor * startFactor)));
}

export function explainWeight(parts: WeightInputs, isAuto: boolean): ExplainedWeight {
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
  return { weight: effectiveWeightOf(parts), source, why: why.join(", ") };
}
