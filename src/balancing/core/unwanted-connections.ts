import type { Endpoint } from "../../shared/core/endpoint.ts";
import { isUsable } from "./candidates.ts";
import type { EndpointLoad } from "./endpoint-load.ts";

/**
 * The events that close open connections to an instance. `unhealthy`: the instance fails its checks or is unregistered.
 * `failback`: the instance is a backup, and instances with a lower priority number serve all new connections again.
 */
export const CLOSE_CAUSES = ["unhealthy", "failback"] as const;

export type ConnectionCloseCause = (typeof CLOSE_CAUSES)[number];

export const FAILBACK_REASON = "the instance is a backup, and its primary is back";

export interface ServiceCandidatesView {
  /** The endpoints that new requests may go to, the lowest priority number first. */
  readonly candidates: readonly EndpointLoad[];
  loadOf(id: string): EndpointLoad | undefined;
}

/** Returns why an endpoint's connections should be closed now, or `""` to keep them. The endpoint may be unlisted. */
export function reasonToCloseConnections(
  load: EndpointLoad,
  service: ServiceCandidatesView,
  occasions: readonly ConnectionCloseCause[],
): string {
  const listed = service.loadOf(load.endpoint.id);
  // After an agent takeover, the same server has a new registration, whose state also applies to the old one.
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
  return service.candidates.some(({ isUnproven }) => isUnproven) ? "" : FAILBACK_REASON;
}

function isSameServer(a: Endpoint, b: Endpoint): boolean {
  if (a === b) return true;
  if (a.address.value !== b.address.value) return false;
  // The first port of a running container can change.
  return a.registrationId === b.registrationId || a.ports[0]?.port === b.ports[0]?.port;
}
