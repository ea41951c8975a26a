import type { Discovery } from "../../../discovery/discovery.ts";
import type { JournaledRegistry } from "../../../registry/journaled-registry.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { ResourceDelivery } from "../resources/delivery.ts";
import type { Resources } from "../resources/resources.ts";
import type { Guard } from "../rights/guard.ts";
import { followWeightResources } from "./follow-resources.ts";
import { weightService } from "./io/weight-server.ts";
import { weightAccess } from "./weight-access.ts";
import { ServiceWeights, type WeightsOptions } from "./weights.ts";
import { WEIGHTS_KIND } from "./weights-kind.ts";

export interface WeightsDependencies
  extends Pick<WeightsOptions, "replicaId" | "discovery" | "traffic"> {
  readonly sharedClock: Clock;
  readonly registry: JournaledRegistry;
  readonly delivery: ResourceDelivery;
  readonly cluster: WeightsOptions["peers"];
}

export const weights = {
  kinds: [WEIGHTS_KIND],
  assemble(parts: WeightsDependencies) {
    const { replicaId, sharedClock: clock, discovery, traffic, registry, cluster: peers } = parts;
    const options = { replicaId, clock, discovery, traffic, peers, registry: registry.records };
    const running = new ServiceWeights(options);
    registry.observe(running);
    followWeightResources(parts.delivery, running);
    return { weights: running };
  },
  open(parts: {
    guard: Guard;
    resources: Resources;
    discovery: Discovery;
    weights: ServiceWeights;
  }) {
    const api = weightAccess(parts.guard, parts.resources, parts.discovery);
    return { api, grpc: () => [weightService(api)], stop: parts.weights.start() };
  },
};
