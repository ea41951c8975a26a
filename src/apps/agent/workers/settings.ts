import type { AgentConfig } from "../config.ts";

/** What a worker is started with. */
export interface WorkerSettings {
  /** With the ports as the primary has bound them. */
  readonly config: AgentConfig;
  readonly softwareVersion: string;
  readonly hasCommand: boolean;
}

/** One process's part of the limits of the whole agent. */
export function perProcess(config: AgentConfig): AgentConfig {
  const { workers, pool, retries } = config;
  if (workers === 1) return config;
  const maxConnectionsPerEndpoint = Math.ceil(pool.maxConnectionsPerEndpoint / workers);
  return {
    ...config,
    pool: { ...pool, maxConnectionsPerEndpoint },
    retries: { ...retries, minPerSecond: retries.minPerSecond / workers },
  };
}

/** Instances, their inbound ports and the watch of all services stay with the primary. */
export function forWorker(config: AgentConfig): AgentConfig {
  const own = config.instances.flatMap(({ instance: { address } }) =>
    address.kind === "unix" ? address.value : [],
  );
  return {
    ...config,
    instances: [],
    subscribeAll: false,
    unixSockets: [...config.unixSockets, ...own],
  };
}

/** The service that requests come from, if the instances are all of one. */
export function sourceOf({ instances }: AgentConfig): string {
  const [first = "", ...others] = new Set(
    instances.map(({ instance }) => `${instance.namespace}/${instance.service}`),
  );
  return others.length === 0 ? first : "";
}
