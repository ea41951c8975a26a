/**
 * Labels in which an agent describes the application behind it. They are metadata, because replicas and files of every release
 * carry that, and older agents ignore it.
 */
import type { Metadata } from "./instance.ts";
import { speaksMeshTls } from "./mesh-tls.ts";
import { checkMetadata } from "./validate-metadata.ts";

/** The application's own port numbers, in the order of the registered inbound ports: `5672,15672`. */
export const PORTS_LABEL = "weir-ports";

/** Where a TCP application sees mesh callers come from: `loopback`, `machine`, or the configured source address. */
export const SOURCE_LABEL = "weir-source";
export const FROM_LOOPBACK = "loopback";

/** Says which port is registered as HTTP but speaks another protocol, and how the agent noticed. */
export const NOT_HTTP_LABEL = "weir-not-http";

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
  return speaksMeshTls(instance) || instance.metadata.has(SOURCE_LABEL);
}
