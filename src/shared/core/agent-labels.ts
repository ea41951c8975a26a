/**
 * Labels with which an agent describes its application. They are stored as metadata, which replicas and files of every
 * release preserve and older agents ignore.
 */
import type { Metadata, Port } from "./instance.ts";
import { speaksMeshTls } from "./mesh-tls.ts";
import { checkMetadata } from "./validate-metadata.ts";

/** The application's own port numbers, in the order of the registered inbound ports: `5672,15672`. */
export const APP_PORTS_LABEL = "weir-ports";

/** Marks a Docker container, and lists its own port numbers in the same way. Containers reach it at no other number. */
export const CONTAINER_PORTS_LABEL = "weir-container-ports";

/** Marks a container of which it is unknown at which port it takes the calls that name none. */
export const DEFAULT_PORT_LABEL = "weir-default-port";

/** The source address that a TCP application sees for mesh callers: `loopback`, `machine`, or a configured address. */
export const SOURCE_ADDRESS_LABEL = "weir-source";
export const SOURCE_LOOPBACK = "loopback";

/** Marks an inbound listener that enforces access rules. `weir-tls` does not show this, because applications set it too. */
export const ACCESS_LABEL = "weir-access";
export const ACCESS_ENFORCED = "enforced";

/** Marks inbound listeners that apply the guards of their service's Route: `ACCESS_ENFORCED`, or `GUARDS_HTTP_ONLY`. */
export const GUARDS_LABEL = "weir-guards";
/** The instance has a `tcp` port. Its listener sees no requests there, so callers can skip the guards on that port. */
export const GUARDS_HTTP_ONLY = "http-only";

/** Marks an inbound listener that stands in for another host, and applies a `BackendTls` to that hop. */
export const STAND_IN_LABEL = "weir-stand-in";

/** Adds the labels that have a value and fit, so that an instance at the metadata limit still registers. */
export function withAgentLabels(
  metadata: Metadata,
  labels: Readonly<Record<string, string | undefined>>,
): Metadata {
  let all = metadata;
  for (const [key, value] of Object.entries(labels)) {
    if (value === undefined) continue;
    const extended = new Map(all).set(key, value);
    if (checkMetadata(undefined, "metadata", extended) === undefined) all = extended;
  }
  return all;
}

/** Whether the labels show an inbound listener, which accepts connections even while its application is down. */
export function isBehindAgent(instance: { readonly metadata: Metadata }): boolean {
  return speaksMeshTls(instance) || instance.metadata.has(SOURCE_ADDRESS_LABEL);
}

/** Whether the instance accepts mutual TLS, but is not known to enforce access rules. */
export function isAccessUnconfirmed(instance: { readonly metadata: Metadata }): boolean {
  return speaksMeshTls(instance) && instance.metadata.get(ACCESS_LABEL) !== ACCESS_ENFORCED;
}

export function enforcesAccess({ metadata }: { readonly metadata: Metadata }): boolean {
  return metadata.get(ACCESS_LABEL) === ACCESS_ENFORCED;
}

export function enforcesGuards({ metadata }: { readonly metadata: Metadata }): boolean {
  return metadata.get(GUARDS_LABEL) === ACCESS_ENFORCED;
}

/** Whether the listener of one port applies guards. */
export function appliesGuardsAt(
  instance: { readonly metadata: Metadata; readonly ports: readonly Port[] },
  portName: string | undefined,
): boolean {
  if (instance.metadata.get(GUARDS_LABEL) !== GUARDS_HTTP_ONLY) return enforcesGuards(instance);
  return instance.ports.some(({ name, protocol }) => name === portName && protocol !== "tcp");
}
