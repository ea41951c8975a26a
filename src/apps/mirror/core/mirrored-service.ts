import { serving } from "../../../core/mirroring/serving.ts";
import type { Endpoint } from "../../../core/model/endpoint.ts";
import { hash64 } from "../../../core/model/hash.ts";
import {
  DEFAULT_WEIGHT,
  formatAddress,
  type Instance,
  NO_LOCALITY,
  type Port,
} from "../../../core/model/instance.ts";
import { type InstanceId, isInstanceId, type RegistrationId } from "../../../core/model/names.ts";
import { MAX_LEASE_MS } from "../../../core/model/validate-instance.ts";
import { choosePort } from "../../../core/routing/port-choice.ts";
import { addressOf, type EntryFormat, type Place, type StoredInstance } from "./stored-instance.ts";

/** Marks an instance in Weir that another registry's list brought there. Its value names that list. */
export const ORIGIN_LABEL = "mirrored-from";

/** Marks an entry in another registry that comes from Weir. No mirror reads such an entry as news. */
export const MARK = "weir:";

/** The name of a port that takes TLS, as for Eureka's clients. */
const SECURE_PORT = "https";

/** One service of Weir, and the folder of another registry that lists the same instances. */
export interface MirroredService {
  readonly namespace: string;
  readonly service: string;
  /** Of the folder, without a slash at its end. */
  readonly path: string;
  /** `etcd` or `zookeeper`, or what tells this pair of registries from others. */
  readonly registry: string;
  /** Begins the name of each entry that comes from this service; see `markOf`. */
  readonly mark: string;
  readonly format: EntryFormat;
}

/** The values of a folder's entries in another registry, by name. */
export type StoredEntries = ReadonlyMap<string, string>;

/** @param mesh tells several meshes in one folder apart; empty for the only one */
export function markOf(mesh: string, namespace: string, service: string, prefix: string): string {
  const source = [mesh, namespace, service].filter((part) => part !== "").join(".");
  return `${prefix}${MARK}${source}:`;
}

/** The entries of Weir's own instances: a value for those that agents would send requests to, `undefined` for the others. */
export function entriesForStore(
  to: MirroredService,
  endpoints: readonly Endpoint[],
  entries: StoredEntries,
): Map<string, string | undefined> {
  const { format, path, mark } = to;
  const known = new Set(servingEntries(to, entries).map(textOf));
  const service = path.slice(path.lastIndexOf("/") + 1);
  const natives = endpoints.filter((endpoint) => !isMirrored(to, endpoint));
  const serves = new Set(serving(natives));
  return new Map(
    natives.map((endpoint) => {
      const [name, instance] = [`${mark}${endpoint.id}`, storedInstanceOf(to, endpoint)];
      const isWanted = serves.has(endpoint) && !known.has(textOf(instance));
      return [name, isWanted ? format.write(instance, name, service) : undefined];
    }),
  );
}

/** The entries that mirrors of this service wrote. */
export function entriesFromWeir({ mark }: MirroredService, entries: StoredEntries): StoredEntries {
  return new Map([...entries].filter(([name]) => name.startsWith(mark)));
}

/** The instances that Weir should have because others registered them in the folder. */
export function instancesForWeir(
  from: MirroredService,
  endpoints: readonly Endpoint[],
  entries: StoredEntries,
): Map<string, Instance> {
  const known = ownPlaces(from, endpoints);
  return new Map(
    servingEntries(from, entries)
      // A program that registers in both worlds is listed once, as it describes itself in each.
      .filter((entry) => !known.has(textOf(entry)))
      .map((entry) => instanceOf(from, entry))
      .map((instance) => [instance.id, instance]),
  );
}

/** The instances that mirrors of this folder registered. */
export function endpointsFromStore(from: MirroredService, endpoints: readonly Endpoint[]) {
  const mirrored = endpoints.filter((endpoint) => isMirrored(from, endpoint));
  return new Map<string, Endpoint>(mirrored.map((endpoint) => [endpoint.id, endpoint]));
}

/** What mirroring decides of an instance: equal for an instance and the endpoint that it became. */
export function contentOf({
  address,
  ports,
  metadata,
}: Pick<Endpoint, "address" | "ports" | "metadata">): string {
  const place = formatAddress(address, ports[0]?.port ?? 0);
  return JSON.stringify([place, [...metadata].sort()]);
}

function isMirrored(from: MirroredService, { metadata }: Pick<Endpoint, "metadata">): boolean {
  return metadata.get(ORIGIN_LABEL) === originOf(from);
}

function originOf({ registry, path }: MirroredService): string {
  return `${registry}:${path}`;
}

/** Where Weir's own instances are, as texts. */
export function ownPlaces(
  to: MirroredService,
  endpoints: readonly Pick<Endpoint, "address" | "ports" | "metadata">[],
): ReadonlySet<string> {
  const natives = endpoints.filter((endpoint) => !isMirrored(to, endpoint));
  return new Set(natives.map((endpoint) => textOf(storedInstanceOf(to, endpoint))));
}

function storedInstanceOf(
  { format }: MirroredService,
  { address, ports, metadata }: Pick<Endpoint, "address" | "ports" | "metadata">,
): StoredInstance {
  const port = choosePort(ports, format.traffic, undefined);
  return {
    ...{ host: address.value, port: port?.port ?? 0, metadata },
    isTls: port?.name === SECURE_PORT,
  };
}

export function textOf({ host, port }: Place): string {
  return `${host} ${port}`;
}

/** An entry that others wrote. */
export interface ForeignEntry extends StoredInstance {
  readonly name: string;
}

/** @returns those that can be read */
export function foreignEntries(
  { format }: MirroredService,
  entries: StoredEntries,
): readonly ForeignEntry[] {
  return [...entries].flatMap(([name, value]) => {
    const isNews = name.startsWith(format.prefix) && !name.startsWith(`${format.prefix}${MARK}`);
    const read = isNews ? format.read(value) : undefined;
    return read === undefined ? [] : [{ name, ...read }];
  });
}

function servingEntries(from: MirroredService, entries: StoredEntries): readonly ForeignEntry[] {
  return foreignEntries(from, entries).filter(({ isDown = false }) => !isDown);
}

export function instanceOf(from: MirroredService, entry: ForeignEntry): Instance {
  const { namespace, service, registry, format } = from;
  const { name, host, port, isTls = false, metadata } = entry;
  const named = `${registry}:${name}`;
  const id = isInstanceId(named) ? named : `${registry}:${hash64(name).toString(16)}`;
  const plainPort: Port = {
    name: format.traffic,
    port,
    protocol: format.traffic === "grpc" ? "grpc" : "http1",
  };
  return {
    namespace,
    service,
    id: id as InstanceId,
    address: addressOf(host),
    ports: [isTls ? { name: SECURE_PORT, port, protocol: "tcp" } : plainPort],
    weight: DEFAULT_WEIGHT,
    priority: 0,
    locality: NO_LOCALITY,
    metadata: new Map([...metadata, [ORIGIN_LABEL, originOf(from)]]),
    // Its owner's lease speaks for it.
    health: "healthy",
    // The control plane derives both from the rest: so all mirrors register one process.
    registrationId: "" as RegistrationId,
    generation: 0,
    leaseMs: MAX_LEASE_MS,
  };
}
