import type { StreamDependencies } from "../../../../client/client-dependencies.ts";
import { ControlPlaneClient } from "../../../../client/control-plane-client.ts";
import type { EndpointWatch } from "../../../../client/endpoint-watch.ts";
import { FirstListing } from "../../../../client/first-listing.ts";
import type { AgentSnapshotStore } from "../../../../client/last-known-good.ts";
import { createEndpointSaver } from "../../../../client/state-saver.ts";
import { type DataPlaneConfig, settingsFor } from "../../../../proxy/settings.ts";
import { AllowedSockets } from "../../../../proxy/upstream/allowed-sockets.ts";
import { type ServiceEntry, ServiceTable } from "../../../../proxy/upstream/service-table.ts";
import type { AttemptTarget } from "../../../../shared/core/attempt-target.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import { parseHostPort } from "../../../../shared/core/host-port.ts";
import {
  acceptsForeignCallers,
  REGION_LINK_NAME,
  readRegionRecord,
} from "../../../../shared/core/regions.ts";
import { VersionVector } from "../../../../shared/core/version-vector.ts";
import { relayNameOf, serviceOfRelayName } from "../../../../shared/network/relay-name.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import type { RetriedSave } from "../../../../shared/timing/retried-save.ts";

const UPKEEP_MS = 1_000;

/** The most replicas that one connection tries. Its client has given up by then. */
const MAX_REPLICAS = 5;

export type RelayDestination = Pick<AttemptTarget, "address" | "port">;

interface Dependencies extends StreamDependencies {
  readonly store: AgentSnapshotStore;
  /** See `LocalNetwork.machine`. */
  readonly machine: string;
}

/**
 * Maps TLS server names to the addresses that the relay may dial. It watches all services as an observer, on a stream of
 * its own, because the gateway's stream would make every drain wait for the relay.
 */
export class RelayDestinations {
  readonly #deps: Dependencies;
  readonly #client: ControlPlaneClient;
  readonly #table: ServiceTable;
  readonly #saver: RetriedSave;
  readonly #listing: FirstListing;
  readonly #seen = new VersionVector();
  /** The server names of each endpoint, in the order of its ports. */
  readonly #names = new WeakMap<Endpoint, readonly string[]>();
  #watch: EndpointWatch | undefined;
  #stopUpkeep: (() => void) | undefined;

  constructor(config: DataPlaneConfig, deps: Dependencies) {
    const { clock, log, store, machine } = deps;
    this.#deps = deps;
    this.#listing = new FirstListing(clock, deps.random);
    this.#client = new ControlPlaneClient(config.controlPlane, deps);
    this.#saver = createEndpointSaver({
      store,
      clock,
      log,
      content: () => ({
        services: this.#table.saved().filter(isExported),
        positions: this.#seen.list(),
      }),
    });
    this.#table = new ServiceTable({
      clock,
      log,
      wantsAll: true,
      sockets: new AllowedSockets([], machine),
      settingsOf: (key) => settingsFor(config, key),
      isPolicyFixed: () => true,
      onSubscribe: () => undefined,
      onForget: (namespace, service) => this.#watch?.unsubscribe(namespace, service),
      onIdle: () => undefined,
      onChange: () => this.#saver.saveLater(),
    });
    const saved = store.load();
    this.#table.restore(saved?.services ?? []);
    this.#seen.merge(saved?.positions ?? []);
  }

  start(gatewayId: string): void {
    const watched = { services: this.#table, seen: this.#seen, listing: this.#listing };
    this.#watch = this.#client.watch({ agentId: `${gatewayId}-relay` }, watched);
    this.#watch.start();
    this.#stopUpkeep = repeatEvery(this.#deps.clock, UPKEEP_MS, () => {
      this.#table.forgetUnused();
      this.#table.applyHeld();
    });
  }

  async stop(): Promise<void> {
    this.#stopUpkeep?.();
    await this.#watch?.stop();
    await this.#saver.stop();
  }

  whyNotReady(): string[] {
    if (this.#watch === undefined) return ["the relay has not started yet"];
    const reasons = this.#listing.whyNotReady(this.#table.hasSaved, this.#watch.state);
    return reasons.map((reason) => `at the relay, ${reason}`);
  }

  /** @returns the addresses to try, in order; none for an unknown name */
  of(serverName: string): RelayDestination[] {
    if (serverName === REGION_LINK_NAME) return this.#replicas();
    const key = serviceOfRelayName(serverName);
    const entry = key && this.#table.entry(key);
    if (entry === undefined || !isExported(entry)) return [];
    for (const endpoint of entry.set.endpoints()) {
      const port = endpoint.ports[this.#namesOf(entry, endpoint).indexOf(serverName)];
      if (port !== undefined && acceptsForeignCallers(endpoint) && entry.upstream.allows(endpoint))
        return [{ address: endpoint.address, port: port.port }];
    }
    return [];
  }

  #namesOf({ key }: ServiceEntry, endpoint: Endpoint): readonly string[] {
    return this.#names.getOrInsertComputed(endpoint, () =>
      endpoint.ports.map(({ name }) => relayNameOf(key, endpoint.id, name)),
    );
  }

  /** Prefers the replica of the relay's own stream, which is known to respond. */
  #replicas(): RelayDestination[] {
    const own = this.#watch?.state.isConnected ? [this.#watch.state.address] : [];
    return [...new Set([...own, ...this.#client.addresses])]
      .flatMap((address) => parseHostPort(address) ?? [])
      .slice(0, MAX_REPLICAS)
      .map(({ host, port }) => ({ address: { kind: "hostname", value: host }, port }));
  }
}

function isExported({ resources }: Partial<Pick<ServiceEntry, "resources">>): boolean {
  return readRegionRecord(resources, "Export") !== undefined;
}
