import type { LeaseKey } from "../../../src/registry/core/registry.ts";
import type { Instance } from "../../../src/shared/core/instance.ts";
import { NO_LOCALITY, NO_METADATA } from "../../../src/shared/core/instance.ts";
import type { InstanceId, RegistrationId, ServiceKey } from "../../../src/shared/core/names.ts";
import type { ValidInstance } from "../../../src/shared/core/validate-instance.ts";

/** An instance of `orders`, with defaults for fields that do not matter to a test. */
export function anInstance(
  of: Partial<Omit<Instance, "id">> & { id?: string } = {},
): ValidInstance {
  const instance: Instance = {
    namespace: "default",
    service: "orders",
    address: { kind: "ip", value: "127.0.0.1" },
    ports: [{ name: "http", port: 8080, protocol: "http1" }],
    weight: 100,
    priority: 0,
    locality: NO_LOCALITY,
    metadata: NO_METADATA,
    health: "healthy",
    registrationId: "r1" as RegistrationId,
    generation: 1,
    leaseMs: 15_000,
    ...of,
    id: (of.id ?? "a") as InstanceId,
  };
  return instance as ValidInstance;
}

/** Builds the lease key of an instance of `default/orders`. */
export function aLeaseKey(id: string, registrationId = ""): LeaseKey {
  return {
    service: "default/orders" as ServiceKey,
    instanceId: id as InstanceId,
    registrationId: registrationId as RegistrationId,
  };
}
