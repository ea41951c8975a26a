import type { Discovery } from "../../../discovery/discovery.ts";
import type { ResourceDelivery } from "../resources/delivery.ts";
import { POLICY } from "./policy-kind.ts";

/** Applies the balancing of each Policy to a table of local or imported services. */
export function followPolicyOverrides(
  delivery: ResourceDelivery,
  services: Pick<Discovery, "setPolicyOverrides">,
): void {
  delivery.follow(POLICY, (service, spec) => {
    const balancing = spec?.balancing;
    services.setPolicyOverrides(service, balancing === undefined ? undefined : { balancing });
  });
}
