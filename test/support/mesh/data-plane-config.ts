import type { DataPlaneConfig } from "../../../src/proxy/settings.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";

export function dataPlaneConfig(
  controlPlane: string[],
  services: readonly string[],
): DataPlaneConfig {
  return {
    controlPlane,
    namespace: "default",
    locality: NO_LOCALITY,
    subscribe: services.map((service) => ({ namespace: "default", service })),
    subscribeAll: false,
    services: new Map(),
    policy: "least_request",
    hashOn: "ip",
    operations: true,
    retries: { attempts: 0, budgetPercent: 20, minPerSecond: 10 },
    timeouts: { connect: 1_000, request: 15_000, idle: 300_000 },
    unixSockets: [],
    closeConnectionsOn: [],
    pool: { maxConnectionsPerEndpoint: 256 },
  };
}
