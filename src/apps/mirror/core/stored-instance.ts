import type { TrafficKind } from "../../../routing/core/port-choice.ts";
import { parseHostPort } from "../../../shared/core/host-port.ts";
import {
  type Address,
  DEFAULT_WEIGHT,
  type Metadata,
  NO_METADATA,
  type Port,
} from "../../../shared/core/instance.ts";
import { exceededJsonLimit } from "../../../shared/core/json-limits.ts";
import { isJsonObject, parseJsonOrUndefined } from "../../../shared/core/parse-json.ts";
import { utf8Length } from "../../../shared/core/text.ts";
import {
  MAX_METADATA_BYTES,
  MAX_METADATA_PAIRS,
  MAX_METADATA_VALUE_BYTES,
} from "../../../shared/core/validate-metadata.ts";

/** The time in which a client that watches its registry applies a change and finishes short calls. */
export const WATCHING_CLIENT_MS = 2_000;

export type JsonFields = Readonly<Record<string, unknown>>;

export interface InstanceHostPort {
  /** An IP address without brackets, or a host name. */
  readonly host: string;
  readonly port: number;
}

export interface StoredInstance extends InstanceHostPort {
  readonly metadata: Metadata;
  /** The keys of the entry's metadata that do not fit in `metadata`. */
  readonly omittedKeys?: readonly string[];
  /** All ports, if `port` and `isTls` do not describe them. */
  readonly ports?: readonly Port[];
  /** The weight on Weir's scale, without an upper limit. */
  readonly weight?: number;
  /** Whether the port accepts only TLS. */
  readonly isTls?: boolean;
  /** Whether the external registry marks the instance as unavailable. */
  readonly isDown?: boolean;
  /** The instance's health check types in the external registry, such as `http` or `ttl`. */
  readonly checks?: readonly string[];
}

/** The entry encoding that the clients of an external registry expect. */
export interface EntryFormat {
  readonly name: string;
  /** How long clients with default settings may use an entry after its removal. */
  readonly clientCacheMs: number;
  /** Whether the registry itself defines the format, so that no entry can have another one. */
  readonly isSoleFormat?: boolean;
  /** Whether `isDown` is a running application's own decision, and never the leftover of an earlier process. */
  readonly isDownDeliberate?: boolean;
  /** Whether clients keep their last instances when the list becomes empty. */
  readonly isEmptyListIgnored?: boolean;
  /** The type of traffic that the registry's clients send. */
  readonly traffic: TrafficKind;
  /** The prefix that all entry names must have. */
  readonly prefix: string;
  /** @returns `undefined` for entries that the registry's own clients also skip */
  read(value: string): StoredInstance | undefined;
  /**
   * @param name the entry's name
   * @param service the last segment of the folder's path, by which clients look up the service
   */
  write(instance: StoredInstance, name: string, service: string): string;
  /** Explains why clients could not use an entry for the instance. */
  whyUnwritable?(instance: StoredInstance): string | undefined;
  /** Explains what an entry for the instance lacks. */
  whyIncomplete?(instance: StoredInstance): string | undefined;
}

/** Reads `10.0.0.7:80`, `[::1]:80` or `db.local:5432`. */
export function parseStoredHostPort(text: unknown): InstanceHostPort | undefined {
  const parsed = typeof text === "string" ? parseHostPort(text) : undefined;
  return validHostPort(parsed?.host, parsed?.port);
}

export function validHostPort(host: unknown, port: unknown): InstanceHostPort | undefined {
  if (typeof host !== "string" || host === "") return undefined;
  return isPortNumber(port) ? { host, port } : undefined;
}

export function isPortNumber(port: unknown): port is number {
  return typeof port === "number" && Number.isInteger(port) && port >= 1 && port <= 65_535;
}

export function portNumbersOf({ port, ports = [] }: StoredInstance): number[] {
  return [port, ...ports.map((one) => one.port)];
}

/** Keeps the first port of each name, because an instance's port names must be unique. */
export function withDistinctNames(ports: readonly Port[]): Port[] {
  return [...Map.groupBy(ports, ({ name }) => name).values()].flatMap((same) => same.slice(0, 1));
}

/** @returns `undefined` if the text is not JSON, or exceeds the JSON size limits */
export function jsonValue(text: string): unknown {
  if (exceededJsonLimit(text) !== undefined) return undefined;
  return parseJsonOrUndefined(text);
}

export function jsonObject(text: string): JsonFields | undefined {
  const value = jsonValue(text);
  return isJsonObject(value) ? value : undefined;
}

const KEY = /^[A-Za-z0-9._/-]{1,63}$/;

/** Limits the metadata entries of an instance, to leave room for the entries that Weir adds. */
const MAX_PAIRS = MAX_METADATA_PAIRS - 4;
const MAX_BYTES = MAX_METADATA_BYTES - 512;

/** Labels that control Weir's agents and mirrors, and mean nothing to other clients. */
const INTERNAL_LABEL = /^(weir|mirrored)-/;

/** Extracts the entries that fit in Weir's metadata: strings, numbers and booleans. */
export function readMetadata(value: unknown): Pick<StoredInstance, "metadata" | "omittedKeys"> {
  if (!isJsonObject(value)) return { metadata: NO_METADATA };
  const metadata = new Map<string, string>();
  const omittedKeys: string[] = [];
  let bytes = 0;
  for (const [key, one] of Object.entries(value)) {
    if (typeof one === "object") continue;
    const text = String(one);
    const length = utf8Length(text);
    const isValid = KEY.test(key) && length <= MAX_METADATA_VALUE_BYTES && text.isWellFormed();
    if (isValid && metadata.size < MAX_PAIRS && bytes + key.length + length <= MAX_BYTES) {
      metadata.set(key, text);
      bytes += key.length + length;
    } else omittedKeys.push(key);
  }
  return omittedKeys.length === 0 ? { metadata } : { metadata, omittedKeys };
}

/** Reads the metadata key `weight`, which Spring, Dubbo and Kratos parse as an integer. */
export function readWeight({ weight }: JsonFields): number | undefined {
  return typeof weight === "string" && /^\d{1,10}$/.test(weight) ? Number(weight) : undefined;
}

/**
 * Returns an instance's labels and weight as a framework's metadata, sorted so that all mirrors write the same text.
 * @param unit the Weir weight that equals a weight of 1 in the framework
 */
export function labelsToExport(
  { metadata, weight = DEFAULT_WEIGHT }: StoredInstance,
  unit = 1,
): Record<string, string> {
  const labels = [...metadata].filter(([key]) => !INTERNAL_LABEL.test(key)).sort();
  return { ...Object.fromEntries(labels), weight: String(Math.max(1, Math.round(weight / unit))) };
}

/** Does not validate the host, because the control plane does. */
export function addressOf(host: string): Address {
  const isIp = host.includes(":") || /^\d+\.\d+\.\d+\.\d+$/.test(host);
  return { kind: isIp ? "ip" : "hostname", value: host };
}
