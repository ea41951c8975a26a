import { parseHostPort } from "../../../core/model/host-port.ts";
import { type Address, type Metadata, NO_METADATA } from "../../../core/model/instance.ts";
import { jsonExcess } from "../../../core/model/json-limits.ts";
import type { Traffic } from "../../../core/routing/port-choice.ts";

/** Where an instance is. */
export interface Place {
  /** An IP address without brackets, or a host name. */
  readonly host: string;
  readonly port: number;
}

/** An instance as other registries describe one. */
export interface StoredInstance extends Place {
  readonly metadata: Metadata;
  /** The port takes TLS only. */
  readonly isTls?: boolean;
  /** Its registry tells readers to send nothing there now. */
  readonly isDown?: boolean;
  /** How its registry checks it: `http`, `ttl` and so on. */
  readonly checks?: readonly string[];
}

/** How the readers of another registry want their entries. */
export interface EntryFormat {
  /** What those readers send. */
  readonly traffic: Traffic;
  /** With which the names of all entries begin. */
  readonly prefix: string;
  /** @returns `undefined` for what its readers skip, too */
  read(value: string): StoredInstance | undefined;
  /** @param name of the entry. @param service the last part of its folder, by which readers ask */
  write(instance: StoredInstance, name: string, service: string): string;
}

/** Reads `10.0.0.7:80`, `[::1]:80` or `db.local:5432`. */
export function hostAndPort(text: unknown): Place | undefined {
  const parsed = typeof text === "string" ? parseHostPort(text) : undefined;
  return placeOf(parsed?.host, parsed?.port);
}

/** A host and a port from JSON, if they are valid. */
export function placeOf(host: unknown, port: unknown): Place | undefined {
  if (typeof host !== "string" || host === "") return undefined;
  if (typeof port !== "number" || !Number.isInteger(port) || port < 1 || port > 65_535) return;
  return { host, port };
}

/** @returns `undefined` for what is no JSON object, or exceeds the limits of one */
export function jsonObject(text: string): Readonly<Record<string, unknown>> | undefined {
  if (jsonExcess(text) !== undefined) return undefined;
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

/** Leaves room for Weir's own pairs. */
const MAX_PAIRS = 16;
const MAX_VALUE_CHARACTERS = 64;

/** The pairs that Weir's metadata can take: short texts, numbers and booleans. */
export function plainMetadata(value: unknown): Metadata {
  if (!isObject(value)) return NO_METADATA;
  const pairs = Object.entries(value)
    .filter(([key, one]) => KEY.test(key) && typeof one !== "object")
    .map(([key, one]): [string, string] => [key, String(one)])
    .filter(([, text]) => text.length <= MAX_VALUE_CHARACTERS && text.isWellFormed())
    .slice(0, MAX_PAIRS);
  return new Map(pairs);
}

/** A host as Weir's API wants it. The pattern only tells both kinds apart: the control plane validates them. */
export function addressOf(host: string): Address {
  const isIp = host.includes(":") || /^\d+\.\d+\.\d+\.\d+$/.test(host);
  return { kind: isIp ? "ip" : "hostname", value: host };
}
