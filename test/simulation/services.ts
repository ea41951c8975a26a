import { type ServiceKey, serviceKey } from "../../src/shared/core/names.ts";

export const NAMESPACE = "default";

/** Two services, to detect updates that are applied to the wrong service. */
export const SERVICES = ["orders", "users"] as const;

export const SERVICE_KEYS: readonly ServiceKey[] = SERVICES.map((name) =>
  serviceKey(NAMESPACE, name),
);

/** The weight that marks an endpoint as unreadable by old agents. */
export const UNREADABLE_WEIGHT = 77;
