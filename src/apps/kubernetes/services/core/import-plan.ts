import type { Instance } from "../../../../shared/core/instance.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import {
  type ImportedEndpoint,
  importedId,
  importedInstance,
  importedPorts,
} from "./imported-instance.ts";
import type {
  CachedKubeService,
  CachedPod,
  CachedSlice,
  CachedSliceEndpoint,
  KubernetesPort,
} from "./objects.ts";

/** How long to wait for an endpoint's pod, to see whether it has an agent. Pods and slices arrive separately. */
const POD_WAIT_MS = 2_000;

/** If two slices list the same pod name, as during a pod replacement, the lower rank wins. */
const RANKS = { ready: 0, "not-ready": 1, terminating: 2 };

/** Separates address and port in the name of an additional server at a shared address. No pod name has this character. */
const PORT_MARK = "_";

interface Listing {
  readonly endpoint: CachedSliceEndpoint;
  readonly ports: readonly KubernetesPort[];
}

/** The controller's cached view of the Kubernetes cluster. */
export interface ImportSource {
  readonly cluster: string;
  readonly services: ReadonlyMap<string, CachedKubeService>;
  readonly pods: ReadonlyMap<string, CachedPod>;
  /** Whether a Service must be imported even without the import label. */
  isRequired(service: ServiceKey): boolean;
  /** Called for each instance that may have changed. `instance` is `undefined` if it should not exist. */
  onChange(entry: string, instance: Instance | undefined): void;
}

export function instanceEntryKey(service: string, id: string): string {
  return `${service}/${id}`;
}

/**
 * Computes the instances to register for a cluster. The cost of a change depends on the size of the changed slice, not
 * of the Service.
 */
export class ImportPlanner {
  readonly #source: ImportSource;
  /** Keyed by Service, then by slice key. */
  readonly #slices = new Map<string, Map<string, CachedSlice>>();
  /** The endpoints of imported Services by name, including endpoints that are not registered. */
  readonly #imported = new Map<ServiceKey, Map<string, ImportedEndpoint>>();
  readonly #wanted = new Map<string, ImportedEndpoint>();
  /** The instance names of the additional servers at a shared address, keyed by the address's entry key. */
  readonly #further = new Map<string, readonly string[]>();
  readonly #waiting = new Map<string, { service: ServiceKey; name: string; untilMs: number }>();

  constructor(source: ImportSource) {
    this.#source = source;
  }

  get serviceCount(): number {
    return this.#imported.size;
  }

  get instanceCount(): number {
    return this.#wanted.size;
  }

  /** Returns the instance to register for an entry key, or `undefined` if no instance should exist. */
  instance(entry: string): Instance | undefined {
    const wanted = this.#wanted.get(entry);
    return wanted && importedInstance(wanted);
  }

  /** Call this method after a Service or its `isRequired` status has changed. */
  serviceChanged(service: ServiceKey, nowMs: number): void {
    const known = this.#source.services.get(service);
    const isImported =
      known !== undefined && (known.isImported || this.#source.isRequired(service));
    const former = this.#imported.get(service);
    if (!isImported) {
      for (const name of former?.keys() ?? []) {
        this.#set(service, name, undefined);
        this.#further.delete(instanceEntryKey(service, name));
      }
      this.#imported.delete(service);
      return;
    }
    this.#imported.set(service, former ?? new Map());
    const listed = this.#slicesOf(service).flatMap(({ endpoints }) => [...endpoints.keys()]);
    const first = [...(former?.keys() ?? [])].filter((name) => !name.includes(PORT_MARK));
    for (const name of new Set([...listed, ...first])) this.#update(service, name, nowMs);
  }

  sliceChanged(
    key: string,
    slice: CachedSlice | undefined,
    former: CachedSlice | undefined,
    nowMs: number,
  ): void {
    if (former !== undefined) {
      const siblings = this.#slices.get(former.service);
      if (siblings?.delete(key) && siblings.size === 0) this.#slices.delete(former.service);
    }
    if (slice !== undefined) {
      this.#slices.getOrInsertComputed(slice.service, () => new Map()).set(key, slice);
    }
    const isAlike =
      slice?.service === former?.service &&
      JSON.stringify(slice?.ports) === JSON.stringify(former?.ports);
    this.#updateChanged(slice, isAlike ? former : undefined, nowMs);
    this.#updateChanged(former, isAlike ? slice : undefined, nowMs);
  }

  /** @param key the pod's `NAMESPACE/NAME` */
  podChanged(key: string, nowMs: number): void {
    const name = key.slice(key.indexOf("/") + 1);
    const prefix = key.slice(0, -name.length);
    for (const [service, endpoints] of this.#imported) {
      const isKnown = endpoints.has(name) || this.#waiting.has(instanceEntryKey(service, name));
      if (isKnown && service.startsWith(prefix)) this.#update(service, name, nowMs);
    }
  }

  /** Imports, without labels, the endpoints whose pods did not appear in time. */
  endWaits(nowMs: number): void {
    for (const [key, { service, name, untilMs }] of this.#waiting) {
      if (untilMs > nowMs) continue;
      this.#update(service, name, nowMs);
      this.#waiting.delete(key);
    }
  }

  /** Yields the reasons why selected Services, or some of their endpoints, are not imported. */
  *problems(): Generator<[service: string, problem: string]> {
    for (const [service, endpoints] of this.#imported) {
      const { isExternalName } = this.#source.services.get(service) ?? {};
      if (isExternalName)
        yield [service, "a Service of the type ExternalName has no endpoints to import"];
      if ([...(this.#slices.get(service)?.values() ?? [])].some(isFqdnSlice))
        yield [service, "endpoints of the address type FQDN are not imported"];
      const all = [...endpoints.values()];
      if (all.some(({ ports }) => ports.length === 0))
        yield [service, "endpoints without a TCP port are not imported"];
      const other = all.find(
        ({ pod }) => pod?.agentService !== undefined && !service.endsWith(`/${pod.agentService}`),
      )?.pod?.agentService;
      if (other !== undefined)
        yield [service, `pods whose agents register them as ${other} are not imported`];
    }
  }

  #updateChanged(slice: CachedSlice | undefined, other: CachedSlice | undefined, nowMs: number) {
    const service = slice?.service as ServiceKey;
    if (slice === undefined || !this.#imported.has(service)) return;
    for (const [name, endpoint] of slice.endpoints)
      if (!isSame(endpoint, other?.endpoints.get(name))) this.#update(service, name, nowMs);
  }

  #slicesOf(service: string): CachedSlice[] {
    return [...(this.#slices.get(service)?.values() ?? [])].filter((one) => !isFqdnSlice(one));
  }

  #update(service: ServiceKey, name: string, nowMs: number): void {
    const { cluster, services, pods } = this.#source;
    const known = services.get(service);
    const listings = this.#slicesOf(service).flatMap(({ endpoints, addressType, ports }) => {
      const endpoint = endpoints.get(name);
      if (endpoint === undefined) return [];
      const rank = RANKS[endpoint.condition] * 2 + Number(addressType !== known?.family);
      return [{ endpoint, ports, rank }];
    });
    const endpoint = listings.sort((a, b) => a.rank - b.rank)[0]?.endpoint;
    if (endpoint === undefined || known === undefined) {
      this.#set(service, name, undefined);
      this.#setFurther(service, name, []);
      return;
    }
    const former = this.#imported.get(service)?.get(name);
    // A deleted pod may remain in its slice briefly, so fall back to the last known pod.
    const pod = pods.get(`${service.slice(0, service.indexOf("/"))}/${name}`) ?? former?.pod;
    const isMissing = endpoint.isPod && pod === undefined && former === undefined;
    if (isMissing && this.#waits(service, name, nowMs)) return;
    const atAddress = listings.filter((one) => one.endpoint.address === endpoint.address);
    const [first, ...further] = (endpoint.isPod ? [atAddress] : byServer(atAddress)).map(
      (own, i) => {
        const ports = importedPorts(
          known.ports,
          own.flatMap((one) => one.ports),
        );
        const ownName = i === 0 ? name : `${name}${PORT_MARK}${ports[0]?.port}`;
        return {
          cluster,
          service,
          name: ownName,
          endpoint: own[0]?.endpoint ?? endpoint,
          ports,
          pod,
          known,
        };
      },
    );
    this.#set(service, name, first);
    this.#setFurther(service, name, further);
  }

  #setFurther(service: ServiceKey, name: string, further: readonly ImportedEndpoint[]): void {
    const [key, names] = [instanceEntryKey(service, name), further.map((one) => one.name)];
    for (const former of this.#further.get(key) ?? [])
      if (!names.includes(former)) this.#set(service, former, undefined);
    for (const one of further) this.#set(service, one.name, one);
    if (names.length > 0) this.#further.set(key, names);
    else this.#further.delete(key);
  }

  #waits(service: ServiceKey, name: string, nowMs: number): boolean {
    const key = instanceEntryKey(service, name);
    const wait = this.#waiting.getOrInsert(key, { service, name, untilMs: nowMs + POD_WAIT_MS });
    return nowMs < wait.untilMs;
  }

  #set(service: ServiceKey, name: string, imported: ImportedEndpoint | undefined): void {
    const endpoints = this.#imported.get(service);
    if (imported === undefined) endpoints?.delete(name);
    else endpoints?.set(name, imported);
    const entry = instanceEntryKey(service, importedId(this.#source.cluster, name));
    const isWanted = endpoints && imported?.ports.length && !imported.pod?.agentService;
    if (isWanted) this.#wanted.set(entry, imported);
    else this.#wanted.delete(entry);
    this.#source.onChange(entry, this.instance(entry));
  }
}

/**
 * Groups the slice entries of one address by server, lowest port first. Two entries belong to different servers if they
 * map the same port name to different numbers.
 */
function byServer(listings: readonly Listing[]): Listing[][] {
  const differ = (one: Listing, other: Listing): boolean =>
    one.ports.some(({ name = "", port }) =>
      other.ports.some((theirs) => (theirs.name ?? "") === name && theirs.port !== port),
    );
  const servers: Listing[][] = [];
  for (const listing of listings) {
    const own = servers.find((server) => !server.some((other) => differ(listing, other)));
    if (own === undefined) servers.push([listing]);
    else own.push(listing);
  }
  const lowest = (server: readonly Listing[]): number =>
    Math.min(...server.flatMap(({ ports }) => ports.map(({ port = 0 }) => port)));
  return servers.sort((a, b) => lowest(a) - lowest(b));
}

/** FQDN slices are skipped: kube-proxy ignores them, and the API server does not validate their targets. */
function isFqdnSlice({ addressType }: CachedSlice): boolean {
  return addressType === "FQDN";
}

function isSame(one: CachedSliceEndpoint, other: CachedSliceEndpoint | undefined): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}
