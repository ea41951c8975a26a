import { joinHostPort } from "./host-port.ts";
import type { InstanceId, RegistrationId } from "./names.ts";

export interface Address {
  readonly kind: "ip" | "hostname" | "unix";
  /** A literal IP without brackets, a DNS name, or an absolute path. */
  readonly value: string;
}

export type Protocol = "http1" | "http2" | "grpc" | "tcp";

export interface Port {
  readonly name: string;
  /** 1..65535; 0 only for a unix socket. */
  readonly port: number;
  readonly protocol: Protocol;
}

/** A location, from the largest area to the smallest. An empty part means unknown. */
export interface Locality {
  readonly region: string;
  readonly zone: string;
  readonly subZone: string;
}

export const NO_LOCALITY: Locality = Object.freeze({ region: "", zone: "", subZone: "" });

/** Health as reported by the instance itself, or by the agent that probes it. */
export type Health = "healthy" | "unhealthy";

export type Metadata = ReadonlyMap<string, string>;

/** Shared by all instances without labels: most have none, and a Map costs 200 bytes. */
export const NO_METADATA: Metadata = new Map();

/** A default of 100 allows adjustments in steps of 5 % in both directions. */
export const DEFAULT_WEIGHT = 100;

/** One running copy of a service, with the fields that its client provided at registration. */
export interface Instance {
  readonly namespace: string;
  readonly service: string;
  readonly id: InstanceId;
  readonly address: Address;
  /** The first port is the default. */
  readonly ports: readonly Port[];
  /** 0..10000. An instance with weight 0 gets no new requests. */
  readonly weight: number;
  /** 0 for a primary. Instances with higher numbers are backups, which serve when those with lower numbers cannot. */
  readonly priority: number;
  readonly locality: Locality;
  readonly metadata: Metadata;
  readonly health: Health;
  readonly registrationId: RegistrationId;
  /** The number of times that this registration has attached to a replica, counted by the client. */
  readonly generation: number;
  /** The instance expires after this long without a renewal. */
  readonly leaseMs: number;
  /**
   * Registration data from another registry's client that the fields above cannot hold: the registry's name, a colon,
   * and JSON. Replicated and saved, but never sent to agents.
   */
  readonly native?: string;
  /** The authenticated identity that owns the registration. */
  readonly registeredBy?: string;
}

/** The limit on `Instance.native` in UTF-16 units, so that an instance fits into one NATS message. */
export const MAX_NATIVE_LENGTH = 128 * 1024;

export interface ServiceDefaults {
  readonly protocol: Protocol;
  /** The balancing policy's name; `""` lets the agent choose. */
  readonly policy: string;
}

/** Formats an address for display or as a key: `10.0.0.7:80`, `[::1]:80`, `db.local:5432` or `unix:/run/x.sock`. */
export function formatAddress(address: Address, port: number): string {
  if (address.kind === "unix") return `unix:${address.value}`;
  return joinHostPort(address.value, port);
}
