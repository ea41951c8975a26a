import { parseBalancing } from "../balancing/core/balancing.ts";
import { invariant } from "../shared/core/invariant.ts";
import type { PodPlace } from "../shared/core/kubernetes-traffic.ts";
import { type ServiceKey, serviceKey } from "../shared/core/names.ts";
import { namespaceForName } from "../shared/core/own-namespace.ts";
import { DEFAULT_RETRY_BUDGET } from "./core/retry-budget.ts";
import { type DataPlaneSettings, DEFAULT_REQUEST_TIMEOUT_MS } from "./settings-schema.ts";
import type { ServiceSettings } from "./upstream/upstream-service.ts";

/** The services that are watched from the start, and settings of individual services. */
export interface WatchPlan {
  readonly subscribe: readonly { readonly namespace: string; readonly service: string }[];
  readonly subscribeAll: boolean;
  readonly services: ReadonlyMap<ServiceKey, DataPlaneSettings["services"][number]>;
}

/** The data plane's settings, with services resolved to their keys. */
export type DataPlaneConfig = Omit<DataPlaneSettings, "subscribe" | "services"> &
  WatchPlan & {
    /** Set in a pod without `timeouts.request`, so that calls to cluster DNS names have no timeout, as without an agent. */
    readonly sparesUndeclared?: boolean;
    /** See `ServiceSettings`. */
    readonly place?: PodPlace;
    /**
     * Whether the connect timeout also limits the wait for a pooled connection. Set if `timeouts.connect` is not the
     * default.
     */
    readonly limitsPoolWait?: boolean;
    /** Whether the user has set `timeouts.request`. Default: whether it differs from an agent's default. */
    readonly hasOwnTimeout?: boolean;
    /** The number of processes that share `maxConnectionsPerEndpoint`. */
    readonly poolSharers?: number;
  };

export function toWatchPlan({ namespace, subscribe, services }: DataPlaneSettings): WatchPlan {
  const merged = new Map<ServiceKey, DataPlaneSettings["services"][number]>();
  for (const entry of services) {
    const key = keyOf(entry.name, namespace);
    merged.set(key, { ...merged.get(key), ...entry });
  }
  return {
    subscribe: subscribe
      .filter((text) => text !== "*")
      .map((text) => splitServiceName(text, namespace)),
    subscribeAll: subscribe.includes("*"),
    services: merged,
  };
}

/** Splits `shop/orders` into namespace and service. A bare `orders` gets the given namespace. @throws MeshError */
export function splitServiceName(text: string, namespace: string) {
  const slash = text.indexOf("/");
  if (slash === -1) return { namespace: namespaceForName(text, namespace), service: text };
  return { namespace: text.slice(0, slash), service: text.slice(slash + 1) };
}

/**
 * Returns the configured settings of one service. The service's registered defaults are applied later.
 * @param seed differs between agents, so that agents choose different endpoint subsets
 */
export function settingsFor(config: DataPlaneConfig, key: ServiceKey, seed = 0): ServiceSettings {
  const { timeouts, retries, pool, locality, poolSharers = 1 } = config;
  const { hasOwnTimeout = timeouts.request !== DEFAULT_REQUEST_TIMEOUT_MS } = config;
  const override = config.services.get(key);
  const balancing = parseBalancing(override?.policy ?? config.policy);
  invariant("policy" in balancing, "settings are validated before they are used");
  const settings: ServiceSettings = {
    hashOn: override?.hashOn ?? config.hashOn,
    ...balancing,
    connectTimeoutMs: timeouts.connect,
    requestTimeoutMs: override?.timeout ?? timeouts.request,
    ...(config.sparesUndeclared && override?.timeout === undefined && { sparesUndeclared: true }),
    ...(config.limitsPoolWait && { limitsPoolWait: true }),
    ...((hasOwnTimeout || override?.timeout !== undefined) && { hasOwnTimeout: true }),
    idleTimeoutMs: timeouts.idle,
    retryAttempts: override?.retries ?? retries.attempts,
    retryBudget: {
      ...DEFAULT_RETRY_BUDGET,
      percent: retries.budgetPercent,
      minPerSecond: retries.minPerSecond,
    },
    maxConnectionsPerEndpoint: pool.maxConnectionsPerEndpoint,
    ...(poolSharers > 1 && { poolSharers }),
    closeConnectionsOn: override?.closeConnectionsOn ?? config.closeConnectionsOn,
    locality,
    ...(config.place && { place: config.place }),
    ...(pool.maxEndpoints !== undefined && { subset: { size: pool.maxEndpoints, seed } }),
  };
  return override?.port === undefined ? settings : { ...settings, port: override.port };
}

function keyOf(text: string, namespace: string): ServiceKey {
  const name = splitServiceName(text, namespace);
  return serviceKey(name.namespace, name.service);
}
