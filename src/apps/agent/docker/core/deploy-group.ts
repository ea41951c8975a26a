import type { Container } from "./container.ts";
import { reachableFrom } from "./stop-order.ts";

type ComposeContainer = Pick<Container, "composeService" | "dependsOn" | "state">;

/**
 * Whether the running deploy may replace a container. Compose reveals that by creating the replacement, but only after
 * it has replaced the container's dependencies. A dependency outside the mesh may be replaced unnoticed.
 * @param project the known containers of the container's project
 */
export function mayBeReplaced(
  { composeService }: ComposeContainer,
  project: readonly ComposeContainer[],
): boolean {
  const byService = Map.groupBy(project, (one) => one.composeService);
  const dependencies = new Map(
    Array.from(byService, ([name, all]) => [name, all.flatMap(({ dependsOn }) => dependsOn)]),
  );
  return [...reachableFrom([composeService], dependencies)].some(
    (name) => byService.get(name)?.some(({ state }) => state === "created") ?? true,
  );
}

/** Returns the services on the call paths from `callers` to `called`, including both ends. Empty if there is no path. */
export function servicesBetween<Service>(
  callers: readonly Service[],
  called: Service,
  calls: ReadonlyMap<Service, readonly Service[]>,
): Service[] {
  const leading = [...reachableFrom(callers, calls)].filter((one) =>
    reachableFrom(calls.get(one) ?? [], calls).has(called),
  );
  return leading.length === 0 ? [] : [...new Set([...leading, called])];
}
