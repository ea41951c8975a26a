/** The lists of the readers that a replica serves through the ports of other registries. */

import type { Endpoint } from "../shared/core/endpoint.ts";
import type { InstanceId } from "../shared/core/names.ts";
import { endpointListOf } from "./core/endpoint-list.ts";
import { CACHING_READERS, canCall, type ReaderKind } from "./core/list-readers.ts";
import { type ReaderPlace, UNKNOWN_PLACE } from "./core/reader-places.ts";
import type { ServiceView } from "./core/service-view.ts";
import { withPortlessWeight } from "./core/weighted-endpoint.ts";
import { oncePerVersion } from "./version-cache.ts";
import { compiledRulesOf } from "./view-rules.ts";

export interface Reader {
  readonly kind: ReaderKind;
  readonly place?: ReaderPlace;
  readonly hasIdentity?: boolean;
}

export interface ReaderList {
  /** The active and the failing instances, each with its share as a weight; `undefined` if its own weight applies. */
  readonly shares: ReadonlyMap<InstanceId, number | undefined>;
  readonly hasActive: boolean;
}

const listsOf = oncePerVersion(() => new Map<string, ReaderList>());

/** Returns a reader's list of a whole service. It is built once for each version. */
export function listFor(reader: Reader, view: ServiceView): ReaderList {
  const key = `${reader.kind} ${reader.place?.name} ${reader.hasIdentity}`;
  return listsOf(view).getOrInsertComputed(key, () => listAmong(reader, view, view.endpoints()));
}

/** Returns a reader's list of some of a service's endpoints. See `endpointListOf` for `isSelection`. */
export function listAmong(
  { kind, place = UNKNOWN_PLACE, hasIdentity }: Reader,
  view: ServiceView,
  endpoints: readonly Endpoint[],
  isSelection = false,
): ReaderList {
  const format = CACHING_READERS[kind];
  const callable = endpoints.filter(
    (endpoint) => canCall(format, view, endpoint, hasIdentity) && place.reaches(endpoint),
  );
  const weighted = format.protocol === "Consul" ? callable.map(withPortlessWeight) : callable;
  const { rules } = compiledRulesOf(view);
  const { active, failing, isDivided } = endpointListOf(weighted, rules, format, isSelection);
  const shares = new Map<InstanceId, number | undefined>(failing.map(({ id }) => [id, undefined]));
  for (const { endpoint, weight } of active)
    shares.set(endpoint.id, isDivided ? weight : undefined);
  return { shares, hasActive: active.length > 0 };
}
