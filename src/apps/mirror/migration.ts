import type { ControlPlaneApi } from "../../api/control-plane-api.ts";
import { withFailover } from "../../client/failover.ts";
import { consulNameToServiceName } from "../../shared/core/consul-names.ts";
import { type Instance, NO_METADATA } from "../../shared/core/instance.ts";
import { ignoreMeshError, MeshError } from "../../shared/core/mesh-error.ts";
import { MIRROR_KIND, type MirrorSpec, parseMirrorPath } from "../../shared/core/mirror-task.ts";
import type { Log } from "../../shared/log/log.ts";
import type { MigrationConfig, MirrorSettings } from "./config.ts";
import { consulNameOf } from "./core/consul-format.ts";
import { ENTRY_FORMATS } from "./core/entry-formats.ts";
import { eurekaNameOf } from "./core/eureka-format.ts";
import {
  formatMigrationProgress,
  planServiceMigration,
  type ServiceMigrationPlan,
} from "./core/service-move.ts";
import { pairServices, type ServicePair } from "./core/service-pairs.ts";
import type { ListableRegistry, StoreFolder } from "./entry-store.ts";
import { Mirror, type MirrorDependencies, mirroredServices } from "./start.ts";

/** How often both registries are polled for new services. */
const POLL_MS = 5_000;

const PROGRESS_MS = 1_000;

export const REGISTRY_NAMES = { consul: "Consul", eureka: "Eureka" } as const;

const NAME_THERE = { consul: consulNameOf, eureka: eurekaNameOf };

export interface MigrationDependencies extends MirrorDependencies {
  readonly store: ListableRegistry;
}

export interface MigrationPlan {
  readonly services: readonly ServiceMigrationPlan[];
  /** The source registry's services that cannot be migrated, each with the reason. */
  readonly left: ReadonlyMap<string, string>;
  /** False if the control plane was unreachable. The plan then lacks Weir's instances. */
  readonly isWeirKnown: boolean;
}

/** Synchronizes all services between Weir and Consul or Eureka, until it is stopped. */
export class Migration {
  readonly #config: MigrationConfig;
  readonly #deps: MigrationDependencies;
  readonly #api: ControlPlaneApi;
  #pairs: readonly ServicePair[] = [];
  /** The running mirrors. The newest mirror covers all services. */
  #mirrors: readonly Mirror[] = [];
  #progress = "";
  #isStopped = false;
  #cancelPoll: () => void = () => undefined;
  #cancelProgress: () => void = () => undefined;

  constructor(config: MigrationConfig, deps: MigrationDependencies) {
    this.#config = config;
    this.#deps = deps;
    this.#api = withFailover(config.servers.map(deps.openApi));
  }

  /** @throws MeshError if a registry is unreachable; a removal needs only the source registry */
  async start(): Promise<void> {
    await this.#poll();
    if (this.#config.isRemoval) return;
    this.#pollAgain();
    this.#tellProgress();
  }

  /** Waits until everything that migrations wrote is removed. @returns false if the source registry refused a part */
  async removed(): Promise<boolean> {
    return (await Promise.all(this.#mirrors.map((mirror) => mirror.removed()))).every(Boolean);
  }

  /** Stops the migration without removing any mirrored entries. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelPoll();
    this.#cancelProgress();
    this.#api.close();
    await Promise.all(this.#mirrors.map((mirror) => mirror.stop()));
  }

  async #poll(): Promise<void> {
    const { isRemoval, from, name, namespace } = this.#config;
    const api = isRemoval && !(await isReachable(this.#api)) ? undefined : this.#api;
    const { pairs, left } = await pairsNow(this.#config, this.#deps, api, this.#pairs);
    if (this.#isStopped) return;
    if (pairs.length > this.#pairs.length) {
      for (const [service, why] of left)
        this.#deps.log.warn({ service, why }, "a service cannot come along");
      this.#pairs = pairs;
      const mirror = new Mirror(
        taskOf(this.#config, pairs),
        this.#deps,
        `${name ?? from.kind} ${namespace}`,
      );
      mirror.start();
      this.#mirrors = [...this.#mirrors, mirror];
    } else {
      // The newest mirror has been running since the last poll, so stopping the older mirrors loses no updates.
      const former = this.#mirrors.slice(0, -1);
      this.#mirrors = this.#mirrors.slice(-1);
      await Promise.all(former.map((mirror) => mirror.stop()));
    }
  }

  #pollAgain(): void {
    if (this.#isStopped) return;
    const { clock, log } = this.#deps;
    this.#cancelPoll = clock.after(POLL_MS, () => {
      this.#poll()
        .catch((error: Error) =>
          log.debug({ problem: error.message }, "could not look for new services"),
        )
        .finally(() => this.#pollAgain());
    });
  }

  #tellProgress(): void {
    const moves = this.#mirrors.at(-1)?.moves();
    const registry = REGISTRY_NAMES[this.#config.from.kind];
    const progress =
      moves === undefined ? this.#progress : formatMigrationProgress(registry, moves);
    if (progress !== this.#progress) this.#deps.log.info({}, progress);
    this.#progress = progress;
    this.#cancelProgress = this.#deps.clock.after(PROGRESS_MS, () => this.#tellProgress());
  }
}

/** Changes neither registry. @throws MeshError if the source registry is unreachable */
export async function planMigration(
  config: MigrationConfig,
  { store, openApi, log }: Pick<MigrationDependencies, "store" | "openApi" | "log">,
): Promise<MigrationPlan> {
  const api = withFailover(config.servers.map(openApi));
  try {
    const isWeirKnown = await isReachable(api);
    const { pairs, left } = await pairsNow(config, { store, log }, isWeirKnown ? api : undefined);
    const mirrored = mirroredServices(taskOf(config, pairs));
    const entries = await listOnce(store, mirrored);
    const services: ServiceMigrationPlan[] = [];
    for (const one of mirrored) {
      const { namespace, service } = one;
      const own = isWeirKnown ? await instancesOf(api, namespace, service) : [];
      services.push(planServiceMigration(one, own, entries.get(one) ?? new Map()));
    }
    return { services, left, isWeirKnown };
  } finally {
    api.close();
  }
}

async function pairsNow(
  config: MigrationConfig,
  { store, log }: Pick<MigrationDependencies, "store" | "log">,
  api: ControlPlaneApi | undefined,
  known: readonly ServicePair[] = [],
) {
  const { namespace, services: only, from } = config;
  const theirs = await store.services();
  const paired = new Set([
    ...theirs.map(consulNameToServiceName),
    ...known.map(({ service }) => service),
  ]);
  const ours: ServicePair[] = [];
  const listed = await api?.registry.listServices({ namespace });
  for (const { name: service, instanceCount } of listed?.services ?? []) {
    if (paired.has(service) || instanceCount === 0) continue;
    const [first] = api === undefined ? [] : await instancesOf(api, namespace, service);
    const metadata = first?.metadata ?? NO_METADATA;
    ours.push({ service, path: NAME_THERE[from.kind](service, metadata) });
  }
  const recorded = api && config.isRemoval ? await recordedPairs(api, config, log) : [];
  return pairServices({ theirs, ours, only, recorded }, known);
}

/** Returns the pairs that drains wait for. They include services that currently have no instance in either registry. */
async function recordedPairs(
  api: ControlPlaneApi,
  { namespace, from, name: registry = from.kind }: MigrationConfig,
  log: Log,
): Promise<ServicePair[]> {
  try {
    const name = { kind: MIRROR_KIND, namespace, name: registry };
    const { resource } = await api.resources.getResource({ name });
    const { paths = [] } = JSON.parse(resource?.spec ?? "{}") as Partial<MirrorSpec>;
    return paths.flatMap((text) => parseMirrorPath(text) ?? []);
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    // The removal continues, because a token for one namespace may remove entries but cannot read the record.
    if (error.code !== "RESOURCE_NOT_FOUND")
      log.warn(
        { problem: error.message },
        `cannot read the Mirror ${namespace}/${registry}, so drains may keep waiting for it; repeat the removal as an operator`,
      );
    return [];
  }
}

async function instancesOf(
  api: ControlPlaneApi,
  namespace: string,
  service: string,
): Promise<readonly Instance[]> {
  const request = { namespace, service, metadata: NO_METADATA };
  const listing = await api.registry
    .listInstances(request)
    .catch(ignoreMeshError("SERVICE_NOT_FOUND"));
  return listing?.instances.map(({ instance }) => instance) ?? [];
}

function taskOf(config: MigrationConfig, pairs: readonly ServicePair[]): MirrorSettings {
  const { servers, namespace, from, name, isRemoval, clientCacheMs, readersMachine } = config;
  return {
    readersMachine,
    clientCacheMs,
    isFormatGiven: true,
    servers,
    isRemoval,
    direction: "both",
    registry: name ?? from.kind,
    mesh: name,
    pairs: pairs.map((pair) => ({ ...pair, namespace })),
    format: ENTRY_FORMATS[from.kind],
  };
}

/** Lists the folders' entries once. @throws MeshError UNREACHABLE */
function listOnce<Folder extends StoreFolder>(store: ListableRegistry, folders: readonly Folder[]) {
  const all = new Map<StoreFolder, ReadonlyMap<string, string>>();
  if (folders.length === 0) return Promise.resolve(all);
  return new Promise<typeof all>((resolve, reject) => {
    const session = store.open(folders, {
      listed(folder, entries) {
        all.set(folder, entries);
        if (all.size < folders.length) return;
        session.close();
        resolve(all);
      },
      ended: (problem) => reject(new MeshError("UNREACHABLE", problem)),
    });
  });
}

/** Rethrows any error but UNREACHABLE, such as a rejected token. */
async function isReachable(api: ControlPlaneApi): Promise<boolean> {
  return (await api.admin.getStatus({}).catch(ignoreMeshError("UNREACHABLE"))) !== undefined;
}
