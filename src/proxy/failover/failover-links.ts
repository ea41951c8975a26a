import { AccessIndex } from "../../identity/core/access-index.ts";
import { importRulesFor, whyImportRefuses } from "../../identity/core/region-access.ts";
import { NO_LOCALITY } from "../../shared/core/instance.ts";
import { type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";
import { matchesService, readRegionRecord } from "../../shared/core/regions.ts";
import { StandbyGroups } from "../selection/standby-groups.ts";
import type { ServiceRecord } from "../upstream/service-record.ts";
import type { ServiceSettings, UpstreamService } from "../upstream/upstream-service.ts";
import { type ImportState, RegionGroup } from "./region-group.ts";

/** How long requests wait for a new target's first update, which normally takes one round trip. */
const TARGET_WAIT_MS = 2_000;

/** A connection through a relay takes up to four round trips, each of which may take a second. */
export const LONGEST_CONNECT_MS = 5_000;

interface Subscriptions {
  entry(key: ServiceKey): ServiceRecord | undefined;
  subscribe(
    namespace: string,
    service: string,
  ): (ServiceRecord & { readonly origin: string }) | undefined;
  follow(entry: ServiceRecord, listener: () => void): () => void;
}

interface Link {
  readonly group: RegionGroup;
  /** Lets the table forget the target. */
  readonly release: () => void;
}

/** Turns the records `Import` and `Failover` of a table's services into standby groups, and keeps those subscribed. */
export class FailoverLinks {
  readonly imports = new Map<UpstreamService, ImportState>();
  readonly #table: Subscriptions;
  readonly #identity: () => ServiceKey | undefined;
  readonly #trustDomainOf: (region: string) => string | undefined;
  readonly #links = new Map<ServiceRecord, Link[]>();
  /** The reports ask every second, and the answer compares two whole lists of access rules. */
  readonly #refusals = new WeakMap<ImportState, { inputs: unknown[]; why: string | undefined }>();

  /** @param identity returns the service in this process's certificate */
  constructor(
    table: Subscriptions,
    identity: () => ServiceKey | undefined,
    trustDomainOf: (region: string) => string | undefined,
  ) {
    this.#table = table;
    this.#identity = identity;
    this.#trustDomainOf = trustDomainOf;
  }

  /** Returns the services that may fail over. */
  entries(): Iterable<ServiceRecord> {
    return this.#links.keys();
  }

  groupsOf(entry: ServiceRecord): RegionGroup[] {
    return this.#links.get(entry)?.map(({ group }) => group) ?? [];
  }

  /** Returns an import's name in its own region; `undefined` for a local service. */
  originOf(key: ServiceKey): ServiceKey | undefined {
    const entry = this.#table.entry(key);
    return entry && this.imports.get(entry.upstream)?.record.service;
  }

  /** @returns why the target's region may reject requests of this agent that the local service accepts */
  whyRefused({ resources }: ServiceRecord, state: ImportState): string | undefined {
    const { record } = state;
    const caller = this.#identity();
    if (caller === undefined) return "this agent does not have the identity of a service";
    const trustDomain = this.#trustDomainOf(record.region);
    const inputs = [record, caller, resources, trustDomain];
    const known = this.#refusals.get(state);
    if (known?.inputs.every((one, i) => one === inputs[i])) return known.why;
    const why = whyImportRefuses(record, caller, resources, trustDomain);
    this.#refusals.set(state, { inputs, why });
    return why;
  }

  /**
   * Supplies the times in which regions differ from backups: a standby must take over within 5 s, and an import is distant.
   * An import's zones are never near, even if one has the name of this agent's zone.
   */
  settingsFor({ upstream }: ServiceRecord, own: ServiceSettings): ServiceSettings {
    const state = this.imports.get(upstream);
    if (state === undefined) return upstream.standby ? { ...own, connectPatienceMs: 0 } : own;
    const neededMs = own.limitsPoolWait ? 0 : (state.test?.connectMs ?? LONGEST_CONNECT_MS);
    const connectTimeoutMs = Math.max(own.connectTimeoutMs, neededMs);
    // A probe's handshake takes several long round trips.
    const times = { connectTimeoutMs, probeTimeoutMs: 2 * connectTimeoutMs, connectPatienceMs: 0 };
    return { ...own, ...times, locality: NO_LOCALITY };
  }

  /** A target keeps the local service's clients on one instance too, unless the operator has given it its own balancing. */
  policyFor(entry: ServiceRecord): string | undefined {
    const origin = this.originOf(entry.key);
    const local = origin && this.#table.entry(origin);
    if (!local?.upstream.standby?.groupOf(entry.upstream)) return undefined;
    const hasAffinity = local.upstream.isHashing || local.upstream.settings.session !== undefined;
    return hasAffinity && policyOf(entry).balancing === undefined
      ? (local.defaults?.policy ?? "")
      : undefined;
  }

  /** Call after the service's resources have changed. */
  update(entry: ServiceRecord, nowMs: number): void {
    const { upstream, resources } = entry;
    this.#updateImport(entry);
    const record = upstream.isRemote ? undefined : readRegionRecord(resources, "Failover");
    upstream.standby = record && (upstream.standby ?? new StandbyGroups(upstream));
    const { standby } = upstream;
    if (record === undefined || standby === undefined) return;
    const links = record.targets.flatMap(({ service: key, skipsTcp = false }) => {
      const { namespace, service } = splitServiceKey(key);
      const target = this.#table.subscribe(namespace, service);
      if (target === undefined) return [];
      const release = this.#table.follow(target, () => undefined);
      return { group: new RegionGroup(target, skipsTcp, this.imports), release };
    });
    this.#links.set(entry, links);
    standby.groups = this.groupsOf(entry);
    if (links.some(({ group }) => group.isLoading)) standby.awaitedUntilMs = nowMs + TARGET_WAIT_MS;
    if (record.ports && upstream.endpointCount === 0) standby.ports.layout = record.ports;
    standby.ports.update();
    const { minInstances } = policyOf(entry);
    standby.minInstances = typeof minInstances === "number" ? Math.max(1, minInstances) : 1;
  }

  release(entry: ServiceRecord): void {
    for (const { release } of this.#links.get(entry) ?? []) release();
    this.#links.delete(entry);
    this.imports.delete(entry.upstream);
  }

  #updateImport(entry: ServiceRecord): void {
    const { upstream, resources } = entry;
    const record = readRegionRecord(resources, "Import");
    const test = this.imports.get(upstream)?.test;
    this.release(entry);
    upstream.isRemote = record !== undefined;
    if (record === undefined) return;
    const own = this.#identity();
    const isAllowed = own !== undefined && matchesService(record.callers, own);
    const rules = own && importRulesFor(record, own, this.#trustDomainOf(record.region));
    this.imports.set(upstream, { record, isAllowed, rules: rules && new AccessIndex(rules), test });
  }
}

function policyOf({ resources }: ServiceRecord): { minInstances?: unknown; balancing?: unknown } {
  return JSON.parse(resources?.find(({ kind }) => kind === "Policy")?.spec ?? "{}");
}
