import { endpointsToMirror } from "../../../client/core/serving.ts";
import { choosePort } from "../../../routing/core/port-choice.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { hash64 } from "../../../shared/core/hash.ts";
import {
  DEFAULT_WEIGHT,
  formatAddress,
  type Instance,
  NO_LOCALITY,
  type Port,
} from "../../../shared/core/instance.ts";
import { type InstanceId, isInstanceId, type RegistrationId } from "../../../shared/core/names.ts";
import { MAX_LEASE_MS } from "../../../shared/core/validate-instance.ts";
import {
  addressOf,
  type EntryFormat,
  type InstanceHostPort,
  type StoredInstance,
} from "./stored-instance.ts";

/** The metadata key that marks an instance imported from an external registry. Its value names the source. */
export const MIRRORED_FROM_KEY = "mirrored-from";

/** The name prefix of entries that Weir wrote to an external registry. Mirrors never import such entries. */
export const MIRROR_ENTRY_PREFIX = "weir:";

/** The port name for an instance that accepts only TLS. Weir uses the same name for Eureka clients. */
const SECURE_PORT = "https";

export interface MirroredService {
  readonly namespace: string;
  readonly service: string;
  /** The folder's path, without a trailing slash. */
  readonly path: string;
  /** `etcd`, `zookeeper`, or a custom name that identifies the external registry. */
  readonly registry: string;
  /** The name prefix of the entries written for this service; see `mirrorEntryPrefix`. */
  readonly mark: string;
  readonly format: EntryFormat;
}

/** The entry values in one folder of an external registry, by entry name. */
export type StoredEntries = ReadonlyMap<string, string>;

/** @param mesh the mesh's name, which separates meshes that share a folder; empty if there is only one mesh */
export function mirrorEntryPrefix(
  mesh: string,
  namespace: string,
  service: string,
  prefix: string,
): string {
  const source = [mesh, namespace, service].filter((part) => part !== "").join(".");
  return `${prefix}${MIRROR_ENTRY_PREFIX}${source}:`;
}

/**
 * Returns the desired entries for Weir's native instances. The value is `undefined` if an instance should not be
 * listed, for example because agents would send it no requests.
 */
export function entriesToExport(
  to: MirroredService,
  endpoints: readonly Endpoint[],
  entries: StoredEntries,
): Map<string, string | undefined> {
  const { format, path, mark } = to;
  const known = new Set(servingEntries(to, entries).map(instanceAddressKey));
  const service = path.slice(path.lastIndexOf("/") + 1);
  const natives = endpoints.filter((endpoint) => !isMirrored(to, endpoint));
  const serves = new Set(endpointsToMirror(natives));
  return new Map(
    natives.map((endpoint) => {
      const [name, instance] = [`${mark}${endpoint.id}`, storedInstanceOf(to, endpoint)];
      const isWanted = serves.has(endpoint) && !known.has(instanceAddressKey(instance));
      return [name, isWanted ? format.write(instance, name, service) : undefined];
    }),
  );
}

/** Returns the folder's entries that were copied from this Weir service. */
export function exportedEntries({ mark }: MirroredService, entries: StoredEntries): StoredEntries {
  return new Map([...entries].filter(([name]) => name.startsWith(mark)));
}

/** Returns the instances to register in Weir for the folder's entries that no mirror wrote. */
export function instancesToImport(
  from: MirroredService,
  endpoints: readonly Endpoint[],
  entries: StoredEntries,
): Map<string, Instance> {
  const known = nativeInstanceAddresses(from, endpoints);
  return new Map(
    servingEntries(from, entries)
      // Skip programs that register with both registries, so that they are not listed twice.
      .filter((entry) => !known.has(instanceAddressKey(entry)))
      .map((entry) => foreignEntryToInstance(from, entry))
      .map((instance) => [instance.id, instance]),
  );
}

/** The instances that mirrors of this folder registered. */
export function importedEndpoints(from: MirroredService, endpoints: readonly Endpoint[]) {
  const mirrored = endpoints.filter((endpoint) => isMirrored(from, endpoint));
  return new Map<string, Endpoint>(mirrored.map((endpoint) => [endpoint.id, endpoint]));
}

/** Serializes the mirrored fields, so that an instance can be compared with its registered endpoint. */
export function mirroredContentKey({
  address,
  ports,
  metadata,
}: Pick<Endpoint, "address" | "ports" | "metadata">): string {
  const place = formatAddress(address, ports[0]?.port ?? 0);
  return JSON.stringify([place, [...metadata].sort()]);
}

function isMirrored(from: MirroredService, { metadata }: Pick<Endpoint, "metadata">): boolean {
  return metadata.get(MIRRORED_FROM_KEY) === originOf(from);
}

function originOf({ registry, path }: MirroredService): string {
  return `${registry}:${path}`;
}

/** Returns the host and port keys of the instances that were not imported from this external registry's folder. */
export function nativeInstanceAddresses(
  to: MirroredService,
  endpoints: readonly Pick<Endpoint, "address" | "ports" | "metadata">[],
): ReadonlySet<string> {
  const natives = endpoints.filter((endpoint) => !isMirrored(to, endpoint));
  return new Set(natives.map((endpoint) => instanceAddressKey(storedInstanceOf(to, endpoint))));
}

function storedInstanceOf(
  { format }: MirroredService,
  { address, ports, metadata }: Pick<Endpoint, "address" | "ports" | "metadata">,
): StoredInstance {
  const port = choosePort(ports, format.traffic, undefined);
  return {
    host: address.value,
    port: port?.port ?? 0,
    metadata,
    isTls: port?.name === SECURE_PORT,
  };
}

export function instanceAddressKey({ host, port }: InstanceHostPort): string {
  return `${host} ${port}`;
}

/** An entry in the external registry that no mirror wrote. */
export interface ForeignEntry extends StoredInstance {
  readonly name: string;
}

/** Parses the entries that no mirror wrote, and skips invalid ones. */
export function foreignEntries(
  { format }: MirroredService,
  entries: StoredEntries,
): readonly ForeignEntry[] {
  return [...entries].flatMap(([name, value]) => {
    const isNews =
      name.startsWith(format.prefix) && !name.startsWith(`${format.prefix}${MIRROR_ENTRY_PREFIX}`);
    const read = isNews ? format.read(value) : undefined;
    return read === undefined ? [] : [{ name, ...read }];
  });
}

function servingEntries(from: MirroredService, entries: StoredEntries): readonly ForeignEntry[] {
  return foreignEntries(from, entries).filter(({ isDown = false }) => !isDown);
}

export function foreignEntryToInstance(from: MirroredService, entry: ForeignEntry): Instance {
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
    metadata: new Map([...metadata, [MIRRORED_FROM_KEY, originOf(from)]]),
    // Liveness is tracked by the program's lease in the external registry.
    health: "healthy",
    // Left empty: the control plane derives both values from the other fields, so all mirrors get the same
    // registration.
    registrationId: "" as RegistrationId,
    generation: 0,
    leaseMs: MAX_LEASE_MS,
  };
}
