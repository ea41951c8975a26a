import type { TrafficKind } from "../../../routing/core/port-choice.ts";
import { parseHostPort } from "../../../shared/core/host-port.ts";
import { type Address, type Metadata, NO_METADATA } from "../../../shared/core/instance.ts";
import { exceededJsonLimit } from "../../../shared/core/json-limits.ts";

export interface InstanceHostPort {
  /** An IP address without brackets, or a host name. */
  readonly host: string;
  readonly port: number;
}

export interface StoredInstance extends InstanceHostPort {
  readonly metadata: Metadata;
  /** Whether the port accepts only TLS. */
  readonly isTls?: boolean;
  /** Whether the external registry marks the instance as unavailable. */
  readonly isDown?: boolean;
  /** The instance's health check types in the external registry, such as `http` or `ttl`. */
  readonly checks?: readonly string[];
}

/** The entry encoding that the clients of an external registry expect. */
export interface EntryFormat {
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
}

/** Reads `10.0.0.7:80`, `[::1]:80` or `db.local:5432`. */
export function parseStoredHostPort(text: unknown): InstanceHostPort | undefined {
  const parsed = typeof text === "string" ? parseHostPort(text) : undefined;
  return validHostPort(parsed?.host, parsed?.port);
}

export function validHostPort(host: unknown, port: unknown): InstanceHostPort | undefined {
  if (typeof host !== "string" || host === "") return undefined;
  if (typeof port !== "number" || !Number.isInteger(port) || port < 1 || port > 65_535) return;
  return { host, port };
}

/** @returns `undefined` if the text is not a JSON object, or exceeds the JSON size limits */
export function jsonObject(text: string): Readonly<Record<string, unknown>> | undefined {
  if (exceededJsonLimit(text) !== undefined) return undefined;
  try {
    const value: unknown = JSON.parse(text);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

const KEY = /^[A-Za-z0-9._/-]{1,63}$/;

/** Limits the metadata entries of an instance, to leave room for the entries that Weir adds. */
const MAX_PAIRS = 16;
const MAX_VALUE_CHARACTERS = 64;

/** Extracts the entries that fit in Weir's metadata: short strings, numbers and booleans. */
export function toWeirMetadata(value: unknown): Metadata {
  if (!isObject(value)) return NO_METADATA;
  const pairs = Object.entries(value)
    .filter(([key, one]) => KEY.test(key) && typeof one !== "object")
    .map(([key, one]): [string, string] => [key, String(one)])
    .filter(([, text]) => text.length <= MAX_VALUE_CHARACTERS && text.isWellFormed())
    .slice(0, MAX_PAIRS);
  return new Map(pairs);
}

/** Does not validate the host, because the control plane does. */
export function addressOf(host: string): Address {
  const isIp = host.includes(":") || /^\d+\.\d+\.\d+\.\d+$/.test(host);
  return { kind: isIp ? "ip" : "hostname", value: host };
}
