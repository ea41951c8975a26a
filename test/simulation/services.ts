import { type ServiceKey, serviceKey } from "../../src/shared/core/names.ts";

export const SIM_NAMESPACE = "default";

/** Two services, to detect updates that are applied to the wrong service. */
export const SIM_SERVICES = ["orders", "users"] as const;

export const SIM_SERVICE_KEYS: readonly ServiceKey[] = SIM_SERVICES.map((name) =>
  serviceKey(SIM_NAMESPACE, name),
);

/** The weight that marks an endpoint as unreadable by old agents. */
export const UNREADABLE_WEIGHT = 77;
