import type { Endpoint } from "../model/endpoint.ts";
import { isUsable } from "./candidates.ts";
import type { EndpointLoad } from "./endpoint-load.ts";

/**
 * Occasions on which open connections to an instance are closed. `unhealthy`: it fails its checks, or is no longer registered.
 * `failback`: it is a backup, and instances with a lower priority number take all new connections again.
 */
export const CLOSE_OCCASIONS = ["unhealthy", "failback"] as const;

export type CloseOccasion = (typeof CLOSE_OCCASIONS)[number];

/** The reason that `whyUnwanted` gives for a failback. */
export const FAILBACK = "the instance is a backup, and its master is back";

/** The endpoints of a service as one agent sees them. */
export interface ServedBy {
  /** The endpoints that new requests may go to, the lowest priority number first. */
  readonly candidates: readonly EndpointLoad[];
  loadOf(id: string): EndpointLoad | undefined;
}

/** @returns why the connections to an endpoint, listed or not, should end now; `""` when they may stay. */
export function whyUnwanted(
  load: EndpointLoad,
  service: ServedBy,
  occasions: readonly CloseOccasion[],
): string {
  const listed = service.loadOf(load.endpoint.id);
  // An agent that takes over registers the same program again, which then counts for its former registration too.
  const now =
    listed !== undefined && isSameServer(listed.endpoint, load.endpoint) ? listed : undefined;
  if (occasions.includes("unhealthy")) {
    if (now === undefined) return "the instance is no longer registered";
    if (now.endpoint.state === "unhealthy") return "the instance is unhealthy";
  }
  const last = service.candidates.at(-1);
  const isSpare =
    last !== undefined &&
    isUsable(last) &&
    (now ?? load).endpoint.priority > last.endpoint.priority;
  if (!isSpare || !occasions.includes("failback")) return "";
  return service.candidates.some(({ isUnproven }) => isUnproven) ? "" : FAILBACK;
}

function isSameServer(a: Endpoint, b: Endpoint): boolean {
  if (a === b) return true;
  return a.address.value === b.address.value && a.ports[0]?.port === b.ports[0]?.port;
}
