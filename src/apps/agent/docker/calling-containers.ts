import { isFoundPort } from "../../../routing/core/found-ports.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { Containers } from "./containers.ts";
import type { ContainerDependencies } from "./managed-container.ts";

/**
 * Keeps a container that declares no port from serving if another instance of its service declares some. Such a
 * container is typically a worker that shares the server's identity, and its open ports serve only its metrics.
 * @returns a function that ends the reviews
 */
export function withholdCallingContainers(
  containers: Containers,
  { plane: { table } }: Pick<ContainerDependencies, "plane">,
): () => void {
  const hasDeclaredPorts = (key: ServiceKey): boolean => {
    const { namespace, service } = splitServiceKey(key);
    const endpoints = table.subscribe(namespace, service)?.set.endpoints() ?? [];
    return (
      endpoints.some(({ ports }) => !ports.every(isFoundPort)) ||
      containers
        .membersOf(key)
        .some(({ membership }) => membership?.local !== undefined && !membership.mayOnlyCall)
    );
  };
  const review = (): void => {
    for (const { membership, ports } of containers.all)
      if (membership?.mayOnlyCall && !ports.isWithheld && hasDeclaredPorts(membership.service))
        ports.withhold();
  };
  containers.observe(review);
  return table.observe(review);
}
