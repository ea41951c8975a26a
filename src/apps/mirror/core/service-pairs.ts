import { serviceNameOf } from "../../../core/consul/names.ts";
import { isName } from "../../../core/model/names.ts";

/** One service under both of its names. */
export interface ServicePair {
  readonly service: string;
  /** In the other registry. */
  readonly path: string;
}

/** The names of both registries. */
export interface ServiceNames {
  readonly theirs: readonly string[];
  /** Services of Weir, as the other registry's clients look for them. */
  readonly ours: readonly ServicePair[];
  /** Those to pair, under either name; empty for all. */
  readonly only: readonly string[];
}

/**
 * Finds the services to keep alike.
 * @param known pairs stay, so that a name that appears later changes none
 * @returns `left` are services of the other registry that cannot come along, each with the reason
 */
export function pairServices(
  { theirs, ours, only }: ServiceNames,
  known: readonly ServicePair[] = [],
): { readonly pairs: readonly ServicePair[]; readonly left: ReadonlyMap<string, string> } {
  const paths = new Map(known.map(({ service, path }) => [service, path]));
  const left = new Map<string, string>();
  const isWanted = (one: ServicePair) =>
    only.length === 0 || only.includes(one.service) || only.includes(one.path);
  for (const path of theirs.toSorted()) {
    const service = serviceNameOf(path);
    if (!isWanted({ service, path })) continue;
    const taken = paths.get(service);
    if (!isName(service)) left.set(path, "Weir's names have 1 to 63 of a-z, 0-9 and -");
    else if (taken === undefined) paths.set(service, path);
    else if (taken !== path)
      left.set(path, `in Weir it would have the name of ${taken}; rename it`);
  }
  for (const pair of ours.filter(isWanted))
    if (!paths.has(pair.service)) paths.set(pair.service, pair.path);
  return { pairs: Array.from(paths, ([service, path]) => ({ service, path })), left };
}
