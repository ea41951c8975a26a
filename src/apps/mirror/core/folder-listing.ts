import { applicationPorts } from "../../../routing/core/port-choice.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { recognizeFormat } from "./entry-formats.ts";
import {
  endpointAddressKeys,
  entryAddressKeys,
  FORBIDDEN_VALUE,
  importedIdOf,
  isMirrorEntry,
  type MirroredService,
  type StoredEntries,
} from "./mirrored-service.ts";

const IPV4 = /\b\d{1,3}(?:\.\d{1,3}){3}\b/g;

/** Control characters other than white space, and bytes that are not UTF-8. */
const BINARY = /[^\P{Cc}\s]|\uFFFD/u;

/** Tells which endpoints one listing of a folder may direct clients to. */
export class FolderListing {
  readonly #mirrored: MirroredService;
  readonly #entries: StoredEntries;
  /** The name of an entry in service for each address. */
  readonly #names = new Map<string, string>();
  readonly #unreadable = new Map<string, string>();

  constructor(mirrored: MirroredService, entries: StoredEntries) {
    this.#mirrored = mirrored;
    this.#entries = entries;
    for (const [name, value] of entries) {
      const entry = recognizeFormat(mirrored.format, name, value)?.read(value);
      if (entry === undefined && !isMirrorEntry(name)) this.#unreadable.set(name, value);
      if (entry === undefined || entry.isDown) continue;
      for (const key of entryAddressKeys(entry)) this.#names.set(key, name);
    }
  }

  /** Whether the folder lists no instance that is in service. */
  get isEmpty(): boolean {
    return this.#names.size === 0;
  }

  /** @param isIdReused whether the mirror's entry with the endpoint's id may belong to a successor */
  whyListed(endpoint: Endpoint, isIdReused = false): string | undefined {
    const own = `${this.#mirrored.mark}${endpoint.id}`;
    const [listed] =
      !isIdReused && this.#entries.has(own)
        ? [own]
        : endpointAddressKeys(endpoint).flatMap((key) => this.#names.get(key) ?? []);
    if (listed !== undefined) return `the entry ${listed} still lists the instance`;
    for (const [name, value] of this.#unreadable) {
      if (value === FORBIDDEN_VALUE)
        return `the forbidden entry ${name} may list the instance; allow the mirror to read that entry`;
      if (
        importedIdOf(this.#mirrored, name) === endpoint.id ||
        mayDescribe(`${name} ${value}`, endpoint)
      )
        return `the unreadable entry ${name} may list the instance; remove that entry`;
    }
    return undefined;
  }
}

/** Rules out locks, markers and other hosts' entries, which would otherwise block every drain of the service. */
function mayDescribe(encoded: string, endpoint: Endpoint): boolean {
  if (BINARY.test(encoded)) return true;
  const text = encoded.replace(/%[0-9a-f]{2}/gi, " ");
  const host = endpoint.address.value;
  const addresses: readonly string[] = text.match(IPV4) ?? [];
  const isIpv4 = host.match(IPV4) !== null;
  if (isIpv4 && addresses.length > 0 && !addresses.includes(host)) return false;
  const numbers = text
    .replace(IPV4, " ")
    .replaceAll(host, " ")
    .match(/\b\d+\b/g);
  // Clients use a default port for an entry that has none.
  if (numbers === null) return text.includes(host);
  const ports = [...endpoint.ports.map(({ port }) => port), ...applicationPorts(endpoint)];
  return numbers.some((number) => ports.includes(Number(number)));
}
