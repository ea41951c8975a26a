import { POLICY, slowStartMs } from "../policies/policy-kind.ts";
import type { ResourceDelivery } from "../resources/delivery.ts";
import type { ServiceWeights } from "./weights.ts";
import { WEIGHTS_KIND } from "./weights-kind.ts";

export function followWeightResources(delivery: ResourceDelivery, weights: ServiceWeights): void {
  delivery.follow(WEIGHTS_KIND, (service, spec) =>
    weights.configure(service, { instances: spec?.instances, labels: spec?.labels }),
  );
  delivery.follow(POLICY, (service, spec) =>
    weights.configure(service, {
      isAuto: spec?.weights === "auto",
      slowStartMs: slowStartMs(spec?.slowStart),
    }),
  );
}
