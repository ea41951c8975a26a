import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import { whyAnonymousIsRefused } from "../../../identity/core/anonymous-access.ts";
import type { JournaledRegistry } from "../../../registry/journaled-registry.ts";
import { enforcesAccess } from "../../../shared/core/agent-labels.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";

/** The mesh's mode is no part of a service's record, so its changes are polled. */
const CHECK_MODE_MS = 1_000;

export interface ClosedServicesOptions {
  readonly discovery: Discovery;
  readonly registry: Pick<JournaledRegistry, "records">;
  readonly clock: Clock;
  /** Returns `undefined` in a mesh without identities. */
  readonly meshMode: () => string | undefined;
}

/**
 * Keeps `ServiceView.refusesAnonymous` current, so that the lists of other registries omit the instances that would refuse their clients.
 * @returns a function that stops the polling
 */
export function followClosedServices({
  discovery,
  registry,
  clock,
  meshMode,
}: ClosedServicesOptions): () => void {
  let mode = meshMode();
  /** The version of the service record from which each view's flag was derived. */
  const reviewed = new WeakMap<ServiceView, number>();
  // The lists are cached by the version of the endpoints, so the affected endpoints get a new version.
  const republish = ({ key }: ServiceView): void => {
    for (const { endpoint } of registry.records.services.get(key)?.records.values() ?? [])
      if (enforcesAccess(endpoint)) discovery.republish(key, endpoint);
    discovery.publish();
  };
  const review = (view: ServiceView): void => {
    const refuses = whyAnonymousIsRefused(view.resources, mode) !== undefined;
    // Deferred, because discovery may be publishing a version.
    if (refuses !== view.refusesAnonymous && reviewed.has(view))
      queueMicrotask(() => republish(view));
    view.refusesAnonymous = refuses;
    reviewed.set(view, view.serviceVersion);
  };
  for (const view of discovery.views()) review(view);
  discovery.follow({
    changed(view) {
      if (reviewed.get(view) !== view.serviceVersion) review(view);
      return false;
    },
  });
  return repeatEvery(clock, CHECK_MODE_MS, () => {
    if (mode === meshMode()) return;
    mode = meshMode();
    for (const view of discovery.views()) review(view);
  });
}
