import { NO_LOCALITY } from "../shared/core/instance.ts";
import type { StreamDependencies } from "./client-dependencies.ts";
import type { ConnectionDependencies } from "./connection-loop.ts";
import { EndpointWatch, type EndpointWatchOptions } from "./endpoint-watch.ts";
import { RegistrationClient, type RegistrationClientOptions } from "./registration-client.ts";
import { ReplicaList } from "./replica-list.ts";
import type { AgentHello } from "./watch-source.ts";

/** A watcher's identity. Drains wait for a watcher only if `isDataPlane` is set. */
type Watcher = Pick<AgentHello, "agentId"> & Partial<AgentHello>;

type WatchOptions = Omit<EndpointWatchOptions, keyof ConnectionDependencies | "source" | "hello">;

type SessionOptions = Pick<RegistrationClientOptions, "clientId" | "onChange" | "onConnection">;

/** Creates a program's streams to the control plane. The streams share a replica list and fail over on their own. */
export class ControlPlaneClient {
  readonly #dependencies: StreamDependencies;
  readonly #loop: ConnectionDependencies;

  /** @param addresses `host:port` of replicas */
  constructor(addresses: readonly string[], dependencies: StreamDependencies) {
    const { clock, random, log, nameResolver: resolver, usesListedReplicas } = dependencies;
    const replicas = new ReplicaList(addresses, random, usesListedReplicas);
    this.#dependencies = dependencies;
    this.#loop = { replicas, resolver, clock, random, log, onRenewal: dependencies.onRenewal };
  }

  get addresses(): readonly string[] {
    return this.#loop.replicas.names;
  }

  /** Creates a watch, which connects when `start` is called. */
  watch(watcher: Watcher, options: WatchOptions): EndpointWatch {
    const { watchSource: source, softwareVersion } = this.#dependencies;
    const hello = { isDataPlane: false, locality: NO_LOCALITY, softwareVersion, ...watcher };
    return new EndpointWatch({ ...this.#loop, ...options, source, hello });
  }

  /** Creates a registration client, which connects when its first instance is added. */
  registrations(options: SessionOptions): RegistrationClient {
    const { attachSource: source, softwareVersion, newId } = this.#dependencies;
    return new RegistrationClient({ ...this.#loop, ...options, source, softwareVersion, newId });
  }
}
