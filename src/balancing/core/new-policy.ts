import { type Locality, NO_LOCALITY } from "../../shared/core/instance.ts";
import { AdaptivePolicy } from "./adaptive.ts";
import type { LoadLimitOptions } from "./bounded-load.ts";
import { FullScanPolicy } from "./full-scan.ts";
import type { BalancingPolicy, PolicyName } from "./policy.ts";
import { RandomPolicy } from "./random.ts";
import { RendezvousPolicy } from "./rendezvous.ts";
import { LoadReportGuard } from "./report-guard.ts";
import { RoundRobin } from "./round-robin.ts";
import { TwoChoicesPolicy } from "./two-choices.ts";
import { WeightedRoundRobin } from "./weighted-round-robin.ts";
import { ZoneAwarePolicy } from "./zone-aware.ts";

export interface PolicyContext {
  /** This agent's locality. Default: unknown. */
  readonly locality?: Locality | undefined;
  /** The load limit for `source_hash`. Default: no limit. */
  readonly bound?: LoadLimitOptions | undefined;
}

/** Creates each policy by name. Every policy that is added here must pass the shared contract tests. */
const FACTORIES: Readonly<Record<PolicyName, (context: PolicyContext) => BalancingPolicy>> = {
  adaptive: newAdaptive,
  random: () => new RandomPolicy(),
  round_robin: () => new RoundRobin(),
  weighted_round_robin: () => new WeightedRoundRobin(),
  least_request: () => new TwoChoicesPolicy("requests"),
  least_request_full_scan: () => new FullScanPolicy(),
  peak_ewma: () => new TwoChoicesPolicy("time"),
  source_hash: ({ bound }) => new RendezvousPolicy(bound),
};

function newAdaptive({ locality = NO_LOCALITY }: PolicyContext): BalancingPolicy {
  if (locality.zone === "") return new AdaptivePolicy();
  const guard = new LoadReportGuard();
  return new ZoneAwarePolicy(locality, () => new AdaptivePolicy(guard));
}

/** The policy has no candidates until `update` is called. */
export function newPolicy(name: PolicyName, context: PolicyContext = {}): BalancingPolicy {
  return FACTORIES[name](context);
}
