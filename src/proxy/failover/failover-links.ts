import { type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";
import { matchesService, readRegionRecord } from "../../shared/core/regions.ts";
import type { ServiceRecord } from "../upstream/service-record.ts";
import { ServiceFailover } from "./service-failover.ts";

/** How long requests wait for a new target's first update, which normally takes one round trip. */
const TARGET_WAIT_MS = 2_000;

interface Subscriptions {
  subscribe(
    namespace: string,
    service: string,
  ): (ServiceRecord & { readonly origin: string }) | undefined;
  follow(entry: ServiceRecord, listener: () => void): () => void;
}

/** Applies the records `Import` and `Failover` to a table's services, and keeps the targets subscribed. */
export class FailoverLinks {
  readonly #table: Subscriptions;
  readonly #identity: () => ServiceKey | undefined;
  /** For each service that may fail over, the functions that let the table forget its targets. */
  readonly #releases = new Map<ServiceRecord, (() => void)[]>();

  /** @param identity returns the service in this process's certificate */
  constructor(table: Subscriptions, identity: () => ServiceKey | undefined) {
    this.#table = table;
    this.#identity = identity;
  }

  /** Returns the services that may fail over. */
  entries(): Iterable<ServiceRecord> {
    return this.#releases.keys();
  }

  /** Call after the service's resources have changed. */
  update(entry: ServiceRecord, nowMs: number): void {
    const { upstream, resources } = entry;
    const imported = readRegionRecord(resources, "Import");
    const own = imported && this.#identity();
    upstream.imported = imported && {
      region: imported.region,
      service: imported.service,
      isAllowed: own !== undefined && matchesService(imported.callers, own),
      problem: upstream.imported?.problem ?? "",
    };
    this.release(entry);
    const record = imported ? undefined : readRegionRecord(resources, "Failover");
    upstream.failover = record && (upstream.failover ?? new ServiceFailover(upstream));
    const { failover } = upstream;
    if (record === undefined || failover === undefined) return;
    const releases: (() => void)[] = [];
    this.#releases.set(entry, releases);
    failover.targets = record.targets.flatMap(({ service: key, skipsTcp = false }) => {
      const { namespace, service } = splitServiceKey(key);
      const target = this.#table.subscribe(namespace, service);
      if (target === undefined) return [];
      releases.push(this.#table.follow(target, () => undefined));
      if (target.origin === "waiting") failover.awaitedUntilMs = nowMs + TARGET_WAIT_MS;
      return { entry: target, skipsTcp };
    });
    failover.minInstances = minInstancesOf(entry);
  }

  release(entry: ServiceRecord): void {
    for (const release of this.#releases.get(entry) ?? []) release();
    this.#releases.delete(entry);
  }
}

function minInstancesOf({ resources }: ServiceRecord): number {
  const spec = resources?.find(({ kind }) => kind === "Policy")?.spec ?? "{}";
  const { minInstances } = JSON.parse(spec) as { readonly minInstances?: unknown };
  return typeof minInstances === "number" ? Math.max(1, minInstances) : 1;
}
