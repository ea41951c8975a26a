import { hash32 } from "../../../../shared/core/hash.ts";
import type { Gateway } from "./objects.ts";

/** Returns `text` if it is a DNS label that starts with a letter and fits `length`, or else a label with a hash. */
export function toDnsLabel(text: string, length: number): string {
  if (text.length <= length && /^[a-z][-a-z0-9]*$/.test(text)) return text;
  const plain = text.replace(/[^a-z0-9]/g, "-").replace(/^(?![a-z])/, "x");
  return `${plain.slice(0, length - 8)}-${hash32(text).toString(36)}`;
}

/** The name of a Gateway's Deployment, Service, ServiceAccount and Secret. Leaves room for a port suffix. */
export function workloadName({ metadata }: Gateway): string {
  return `${toDnsLabel(metadata.name, 50)}-weir`;
}

/** The Route that one port of a Gateway exposes, as `NAMESPACE/NAME`. */
export function portRouteKey(gateway: Gateway, port: number): string {
  return `${gateway.metadata.namespace}/${workloadName(gateway)}-${port}`;
}
