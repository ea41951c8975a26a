/**
 * Groups services so that each service comes after its callers. Services that call each other in a cycle share a group.
 * @param calls the services that each service calls
 */
export function groupCallersFirst<Service>(
  calls: ReadonlyMap<Service, readonly Service[]>,
): Service[][] {
  const reachable = new Map(Array.from(calls.keys(), (one) => [one, reachableFrom([one], calls)]));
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

/** Returns the given nodes of a directed graph, and all nodes to which they lead. */
export function reachableFrom<Node>(
  starts: readonly Node[],
  edges: ReadonlyMap<Node, readonly Node[]>,
): Set<Node> {
  const found = new Set(starts);
  for (const one of found) for (const next of edges.get(one) ?? []) found.add(next);
  return found;
}
