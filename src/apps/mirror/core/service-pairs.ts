import { consulNameToServiceName } from "../../../shared/core/consul-names.ts";
import { isName } from "../../../shared/core/names.ts";

export interface ServicePair {
  readonly service: string;
  /** The service's name in the source registry. */
  readonly path: string;
}

export interface ServiceNameLists {
  readonly theirs: readonly string[];
  /** Weir's services, each paired with the name that the source registry's clients use for the service. */
  readonly ours: readonly ServicePair[];
  /** The services to pair, by their name in either registry; empty for all services. */
  readonly only: readonly string[];
  /** For a removal: the pairs of earlier runs, which count even if their service now has another path. */
  readonly recorded?: readonly ServicePair[];
}

/**
 * Matches the service names of both registries.
 * @param known existing pairs, which are kept even if a conflicting name appears later
 * @returns the pairs; `left` maps each source service that cannot be migrated to the reason
 */
export function pairServices(
  { theirs, ours, only, recorded = [] }: ServiceNameLists,
  known: readonly ServicePair[] = [],
): { readonly pairs: readonly ServicePair[]; readonly left: ReadonlyMap<string, string> } {
  const paths = new Map(known.map(({ service, path }) => [service, path]));
  const left = new Map<string, string>();
  const isWanted = (one: ServicePair) =>
    only.length === 0 || only.includes(one.service) || only.includes(one.path);
  for (const path of theirs.toSorted()) {
    const service = consulNameToServiceName(path);
    if (!isWanted({ service, path })) continue;
    const taken = paths.get(service);
    if (!isName(service)) left.set(path, "Weir's names have 1 to 63 of a-z, 0-9 and -");
    else if (taken === undefined) paths.set(service, path);
    else if (taken !== path)
      left.set(path, `in Weir it would have the name of ${taken}; rename it`);
  }
  for (const pair of ours.filter(isWanted)) paths.getOrInsert(pair.service, pair.path);
  const current = Array.from(paths, ([service, path]) => ({ service, path }));
  const former = recorded.filter((one) => isWanted(one) && paths.get(one.service) !== one.path);
  return { pairs: [...current, ...former], left };
}
