import { EndpointWatch } from "../../client/endpoint-watch.ts";
import { ReplicaList } from "../../client/replica-list.ts";
import { NO_LOCALITY } from "../../core/model/instance.ts";
import { serviceKey } from "../../core/model/names.ts";
import type { Random } from "../../core/model/random.ts";
import type { Clock } from "../../ports/clock.ts";
import type { ControlPlaneApi } from "../../ports/control-plane-api.ts";
import type { Log } from "../../ports/log.ts";
import type { NameResolver } from "../../ports/name-resolver.ts";
import type { WatchSource } from "../../ports/watch-source.ts";
import type { MirrorTask } from "./config.ts";
import { type MirroredService, markOf } from "./core/mirrored-service.ts";
import type { ServiceMove } from "./core/service-move.ts";
import type { EntryStore } from "./ports/entry-store.ts";
import { ServiceMirror } from "./service-mirror.ts";
import { StoreLink } from "./store-link.ts";
import { WatchedEndpoints } from "./watched-endpoints.ts";

/** How often differences are looked for that no news explain. */
const CHECK_MS = 1_000;

const REMOVED_CHECK_MS = 100;

/** A fifth of the lease of a mirrored instance. */
const RENEW_MS = 60_000;

/** What a mirror needs from outside. */
export interface MirrorWorld {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly newId: () => string;
  readonly softwareVersion: string;
  readonly watchSource: WatchSource;
  readonly usesListedReplicas: boolean;
  readonly nameResolver: NameResolver;
  readonly openApi: (address: string) => ControlPlaneApi;
  readonly store: EntryStore;
}

/** Keeps services of Weir and folders of another registry alike, until it is stopped. */
export class Mirror {
  readonly #world: MirrorWorld;
  readonly #services: readonly ServiceMirror[];
  readonly #watch: EndpointWatch;
  readonly #link: StoreLink;
  #api: { readonly address: string; readonly api: ControlPlaneApi } | undefined;
  #cancels: readonly (() => void)[] = [];

  constructor(config: MirrorTask, world: MirrorWorld) {
    const { clock, random, log, store, newId, softwareVersion } = world;
    this.#world = world;
    const registries = { weir: () => this.#weir(), store: () => this.#link.session };
    const { direction, isRemoval } = config;
    this.#services = mirroredServices(config).map(
      (mirrored) => new ServiceMirror({ mirrored, direction, isRemoval, registries, clock, log }),
    );
    const keyOf = ({ mirrored }: ServiceMirror) => serviceKey(mirrored.namespace, mirrored.service);
    this.#watch = new EndpointWatch({
      source: world.watchSource,
      hello: {
        agentId: `mirror-${newId()}`,
        isDataPlane: false,
        locality: NO_LOCALITY,
        softwareVersion,
      },
      services: new WatchedEndpoints(this.#services.map(keyOf), (key, endpoints) => {
        for (const one of this.#services) if (keyOf(one) === key) one.endpointsChanged(endpoints);
      }),
      replicas: new ReplicaList([config.server], random, world.usesListedReplicas),
      resolver: world.nameResolver,
      clock,
      random,
      log,
      onConnection: ({ isConnected }) => {
        if (isConnected) for (const service of this.#services) service.weirFound();
      },
    });
    this.#link = new StoreLink({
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

  /** How far each service has moved; `undefined` until both registries have listed all of them. */
  moves(): readonly ServiceMove[] | undefined {
    const moves = this.#services.map(({ move }) => move).filter((move) => move !== undefined);
    return moves.length === this.#services.length ? moves : undefined;
  }

  /** Resolves when nothing is left that mirrors wrote. */
  async removed(): Promise<void> {
    while (!this.#services.every(({ isGone }) => isGone))
      await new Promise<void>((resolve) => this.#world.clock.after(REMOVED_CHECK_MS, resolve));
  }

  /** Leaves everything as it is, for the next mirror. */
  async stop(): Promise<void> {
    for (const cancel of this.#cancels) cancel();
    this.#link.stop();
    await this.#watch.stop();
    this.#api?.api.close();
  }

  #every(periodMs: number, task: (service: ServiceMirror) => void): () => void {
    let cancel = (): void => undefined;
    const next = (): void => {
      cancel = this.#world.clock.after(periodMs, () => {
        for (const service of this.#services) task(service);
        next();
      });
    };
    next();
    return () => cancel();
  }

  /** The replica whose news this mirror hears; `undefined` without one. */
  #weir(): ControlPlaneApi | undefined {
    const { isConnected, address } = this.#watch.state;
    if (!isConnected) return undefined;
    if (this.#api?.address !== address) {
      this.#api?.api.close();
      this.#api = { address, api: this.#world.openApi(address) };
    }
    return this.#api.api;
  }
}

/** With the mark that each leaves in the other registry. */
export function mirroredServices({ pairs, registry, mesh, format }: MirrorTask): MirroredService[] {
  return pairs.map((pair) => {
    const mark = markOf(mesh, pair.namespace, pair.service, format.prefix);
    return { ...pair, registry, mark, format };
  });
}
