import type { InstanceEvidence, ResourceChange, ServiceEvidence } from "./evidence.ts";

/** A change counts as "just before" a problem for this long. A quiet service takes minutes to show its first failure. */
export const CHANGE_WINDOW_MS = 300_000;

/** Reports and registrations reach a replica by different ways, so their order is uncertain by this much. */
const ORDER_SLACK_MS = 3_000;

export interface Deploy {
  readonly instances: readonly InstanceEvidence[];
  readonly leadMs: number;
}

/** What came just before a problem. `leadMs` is the time from the change to the start of the problem. */
export interface PrecedingChanges {
  readonly resource?: (ResourceChange & { readonly leadMs: number }) | undefined;
  readonly deploy?: Deploy | undefined;
}

/** @param suspects the instances that have the problem. @param onsetMs how long ago the problem began */
export function changesBefore(
  service: ServiceEvidence,
  suspects: readonly InstanceEvidence[],
  onsetMs: number,
): PrecedingChanges {
  const precedes = (agoMs: number): boolean =>
    agoMs >= onsetMs - ORDER_SLACK_MS && agoMs <= onsetMs + CHANGE_WINDOW_MS;
  const resource = service.changes.find(({ agoMs }) => precedes(agoMs));
  const startedAgoMs = Math.max(...suspects.map(({ ageMs }) => ageMs));
  // The first instances of a service replace nothing, so their start is no deploy.
  const isDeploy = precedes(startedAgoMs) && service.ageMs > startedAgoMs + ORDER_SLACK_MS;
  return {
    resource: resource && { ...resource, leadMs: Math.max(0, resource.agoMs - onsetMs) },
    deploy: isDeploy
      ? { instances: suspects, leadMs: Math.max(0, startedAgoMs - onsetMs) }
      : undefined,
  };
}

/** Returns how long ago the service's problem began, or 0 if no request has shown it. */
export function onsetOf({ incidents, calls, instances }: ServiceEvidence): number {
  const { failed, abandoned, broken, slow } = incidents;
  const incident = failed ?? abandoned ?? broken ?? slow;
  if (incident !== undefined) return incident.durationMs + incident.sinceLastFailureMs;
  const streaks = [...Object.values(calls), ...instances.map((one) => one.failed)];
  const [heaviest] = streaks.filter(({ bad }) => bad > 0).sort((a, b) => b.weight - a.weight);
  return heaviest?.sinceFirstMs ?? 0;
}

/** A resource takes effect within a second, so a problem that it causes begins this soon at a service that is being called. */
const PROMPT_EFFECT_MS = 8_000;

/** Whether the service's problem began at the moment when its Route changed. */
export function beganWithRoute(service: ServiceEvidence): boolean {
  const { resource } = changesBefore(service, [], onsetOf(service));
  return resource?.kind === "Route" && resource.leadMs <= PROMPT_EFFECT_MS;
}
