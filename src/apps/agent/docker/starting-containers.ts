import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { Containers } from "./containers.ts";
import { excludedProjects, PROJECT_LABEL } from "./core/projects.ts";
import type { ContainerDependencies, ManagedContainer } from "./managed-container.ts";

/**
 * Lets a container serve before its first Docker health check if its service has no other instance. By default, Docker
 * runs that check only after 30 s.
 * @returns a function that ends the reviews
 */
export function admitStartingContainers(
  containers: Containers,
  { plane: { table } }: Pick<ContainerDependencies, "plane">,
): () => void {
  const isAlone = (starting: ManagedContainer, key: ServiceKey): boolean => {
    const { namespace, service } = splitServiceKey(key);
    const entry = table.subscribe(namespace, service);
    // Without a first update, no control plane can accept the container either.
    if (entry?.origin === "waiting") return false;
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
          !excluded.includes(metadata.get(PROJECT_LABEL) ?? ""),
      );
  };
  const review = (): void => {
    for (const one of containers.all)
      if (one.awaitsHealthCheck && one.membership && isAlone(one, one.membership.service))
        one.skipHealthCheck();
  };
  containers.observe(review);
  return table.observe(review);
}
