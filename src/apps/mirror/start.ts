import type { ClientDependencies } from "../../client/client-dependencies.ts";
import { ControlPlaneClient } from "../../client/control-plane-client.ts";
import { EndpointCache } from "../../client/endpoint-cache.ts";
import type { EndpointWatch } from "../../client/endpoint-watch.ts";
import { WatchedReplica } from "../../client/watched-replica.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { pause } from "../../shared/timing/pause.ts";
import { repeatEvery } from "../../shared/timing/repeat.ts";
import type { MirrorSettings } from "./config.ts";
import { type MirroredService, mirrorEntryPrefix } from "./core/mirrored-service.ts";
import type { ServiceMigrationProgress } from "./core/service-move.ts";
import type { ExternalRegistry } from "./entry-store.ts";
import { ServiceMirror } from "./service-mirror.ts";
import { RegistryReconnector } from "./store-link.ts";

/** How often the mirror checks for differences between the registries that no event reported. */
const CHECK_MS = 1_000;

const REMOVED_CHECK_MS = 100;

/** The renewal interval, which is a fifth of a mirrored instance's lease. */
const RENEW_MS = 60_000;

export interface MirrorDependencies extends ClientDependencies {
  readonly store: ExternalRegistry;
}

/** Synchronizes Weir services with folders of an external registry, until it is stopped. */
export class Mirror {
  readonly #deps: MirrorDependencies;
  readonly #services: readonly ServiceMirror[];
  readonly #watch: EndpointWatch;
  readonly #link: RegistryReconnector;
  readonly #replica: WatchedReplica;
  #cancels: readonly (() => void)[] = [];

  constructor(config: MirrorSettings, deps: MirrorDependencies) {
    const { clock, random, log, store, newId } = deps;
    this.#deps = deps;
    const registries = { weir: () => this.#replica.api, store: () => this.#link.session };
    const { direction, isRemoval } = config;
    this.#services = mirroredServices(config).map(
      (mirrored) => new ServiceMirror({ mirrored, direction, isRemoval, registries, clock, log }),
    );
    const keyOf = ({ mirrored }: ServiceMirror) => serviceKey(mirrored.namespace, mirrored.service);
    const services = new EndpointCache(this.#services.map(keyOf), ({ key, set, isComplete }) => {
      // An incomplete list may still lack existing instances.
      if (!isComplete) return;
      for (const one of this.#services)
        if (keyOf(one) === key) one.endpointsChanged(set.endpoints());
    });
    this.#watch = new ControlPlaneClient(config.servers, deps).watch(
      { agentId: `mirror-${newId()}` },
      {
        services,
        onConnection: ({ isConnected }) => {
          if (isConnected) for (const service of this.#services) service.weirFound();
        },
      },
    );
    this.#replica = new WatchedReplica(this.#watch, deps.openApi);
    this.#link = new RegistryReconnector({
      store,
      name: config.registry,
      folders: this.#services.map(({ mirrored }) => mirrored),
      listed: (folder, entries) =>
        this.#services.find(({ mirrored }) => mirrored === folder)?.entriesListed(entries),
      lost: () => {
        for (const one of this.#services) one.storeLost();
      },
      clock,
      random,
      log,
    });
  }

  start(): void {
    this.#watch.start();
    this.#link.start();
    this.#cancels = [
      this.#every(CHECK_MS, (service) => service.work()),
      this.#every(RENEW_MS, (service) => void service.renew()),
    ];
  }

  /** Returns each service's migration progress; `undefined` until both registries have listed all services. */
  moves(): readonly ServiceMigrationProgress[] | undefined {
    const moves = this.#services.map(({ move }) => move).filter((move) => move !== undefined);
    return moves.length === this.#services.length ? moves : undefined;
  }

  /** Resolves when everything that mirrors wrote has been removed. */
  async removed(): Promise<void> {
    while (!this.#services.every(({ isGone }) => isGone))
      await pause(this.#deps.clock, REMOVED_CHECK_MS);
  }

  /** Stops without removing any mirrored entries, so that the next mirror can take over. */
  async stop(): Promise<void> {
    for (const cancel of this.#cancels) cancel();
    this.#link.stop();
    await this.#watch.stop();
    this.#replica.close();
  }

  #every(periodMs: number, task: (service: ServiceMirror) => void): () => void {
    return repeatEvery(this.#deps.clock, periodMs, () => {
      for (const service of this.#services) task(service);
    });
  }
}

export function mirroredServices({
  pairs,
  registry,
  mesh,
  format,
}: MirrorSettings): MirroredService[] {
  return pairs.map((pair) => {
    const mark = mirrorEntryPrefix(mesh, pair.namespace, pair.service, format.prefix);
    return { ...pair, registry, mark, format };
  });
}
