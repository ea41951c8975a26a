import { type Locality, NO_LOCALITY } from "../../shared/core/instance.ts";
import { Adaptive } from "./adaptive.ts";
import type { BoundedLoadOptions } from "./bounded-load.ts";
import { FullScan } from "./full-scan.ts";
import type { Policy, PolicyName } from "./policy.ts";
import { RandomChoice } from "./random.ts";
import { Rendezvous } from "./rendezvous.ts";
import { ReportGuard } from "./report-guard.ts";
import { RoundRobin } from "./round-robin.ts";
import { TwoChoices } from "./two-choices.ts";
import { WeightedRoundRobin } from "./weighted-round-robin.ts";
import { ZoneAware } from "./zone-aware.ts";

export interface PolicyContext {
  /** This agent's locality. Default: unknown. */
  readonly locality?: Locality | undefined;
  /** The load limit for `source_hash`. Default: no limit. */
  readonly bound?: BoundedLoadOptions | undefined;
}

/** Creates each policy by name. Every policy that is added here must pass the shared contract tests. */
const FACTORIES: Readonly<Record<PolicyName, (context: PolicyContext) => Policy>> = {
  adaptive: newAdaptive,
  random: () => new RandomChoice(),
  round_robin: () => new RoundRobin(),
  weighted_round_robin: () => new WeightedRoundRobin(),
  least_request: () => new TwoChoices("requests"),
  least_request_full_scan: () => new FullScan(),
  peak_ewma: () => new TwoChoices("time"),
  source_hash: ({ bound }) => new Rendezvous(bound),
};

function newAdaptive({ locality = NO_LOCALITY }: PolicyContext): Policy {
  if (locality.zone === "") return new Adaptive();
  const guard = new ReportGuard();
  return new ZoneAware(locality, () => new Adaptive(guard));
}

/** The policy has no candidates until `update` is called. */
export function newPolicy(name: PolicyName, context: PolicyContext = {}): Policy {
  return FACTORIES[name](context);
}
