import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { Containers } from "./containers.ts";
import { isBeyondReach } from "./core/own-host.ts";
import { excludedProjects, PROJECT_LABEL } from "./core/projects.ts";
import type { ContainerDependencies, ManagedContainer } from "./managed-container.ts";
import { FIRST_UPDATE_MS } from "./port-finder.ts";

/**
 * Lets a container serve before its first Docker health check if its service has no other instance. By default, Docker
 * runs that check only after 30 s.
 * @returns a function that ends the reviews
 */
export function admitStartingContainers(
  containers: Containers,
  { clock, plane: { table } }: Pick<ContainerDependencies, "clock" | "plane">,
): () => void {
  let cancelReview: (() => void) | undefined;
  const isAlone = (starting: ManagedContainer, key: ServiceKey): boolean => {
    const { namespace, service } = splitServiceKey(key);
    const entry = table.subscribe(namespace, service);
    const waitMs = starting.container.startedAtMs + FIRST_UPDATE_MS - clock.wallMs();
    if (entry?.origin === "waiting" && waitMs > 0) {
      cancelReview?.();
      cancelReview = clock.after(waitMs, review);
      return false;
    }
    const excluded = excludedProjects(starting, key, containers.known);
    // Replicas that start together are all admitted, so that the first one does not get the whole load.
    const unproven = containers
      .membersOf(key)
      .filter((one) => one.container.health !== "healthy" || !one.wantedInstance())
      .map(({ membership }) => membership?.local?.instance.id);
    return !entry?.set
      .endpoints()
      .some(
        ({ id, state, weight, metadata }) =>
          state === "healthy" &&
          weight > 0 &&
          !unproven.includes(id) &&
          !isBeyondReach(metadata, starting, containers.known) &&
          !excluded.includes(metadata.get(PROJECT_LABEL) ?? ""),
      );
  };
  const review = (): void => {
    for (const one of containers.all)
      if (one.awaitsHealthCheck && one.membership && isAlone(one, one.membership.service))
        one.skipHealthCheck();
  };
  containers.observe(review);
  const unobserve = table.observe(review);
  return () => {
    unobserve();
    cancelReview?.();
  };
}
