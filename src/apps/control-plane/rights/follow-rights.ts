import type { JournaledRegistry } from "../../../registry/journaled-registry.ts";
import type { ResourceDelivery } from "../resources/delivery.ts";
import { Rights, type RightsOptions } from "./rights.ts";
import { RIGHTS } from "./rights-kind.ts";

export function followRights(
  options: RightsOptions,
  delivery: ResourceDelivery,
  registry: JournaledRegistry,
): Rights {
  const rights = new Rights(options);
  delivery.follow(RIGHTS, (name, spec) => rights.configure(name, spec));
  registry.observe(rights.usage);
  return rights;
}
