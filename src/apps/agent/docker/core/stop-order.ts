/**
 * Groups services so that each service comes after its callers. Services that call each other in a cycle share a group.
 * @param calls the services that each service calls
 */
export function groupCallersFirst<Service>(
  calls: ReadonlyMap<Service, readonly Service[]>,
): Service[][] {
  const reachable = new Map<Service, Set<Service>>();
  for (const service of calls.keys()) {
    const found = new Set([service]);
    for (const one of found) for (const called of calls.get(one) ?? []) found.add(called);
    reachable.set(service, found);
  }
  const reaches = (from: Service, to: Service): boolean => reachable.get(from)?.has(to) === true;
  const groups: Service[][] = [];
  let left = [...calls.keys()];
  while (left.length > 0) {
    const group = left.filter((one) =>
      left.every((other) => !reaches(other, one) || reaches(one, other)),
    );
    groups.push(group);
    left = left.filter((one) => !group.includes(one));
  }
  return groups;
}
