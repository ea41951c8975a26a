import * as wire from "../gen/weir/v1/admin.ts";
import { WatcherRole } from "../gen/weir/v1/discovery.ts";
import type { Locality } from "../gen/weir/v1/types.ts";
import { NO_LOCALITY } from "../shared/core/instance.ts";
import { localityFromWire, localityToWire } from "../shared/wire/parts.ts";
import {
  convert,
  count,
  enumShape,
  message,
  millis,
  named,
  type ValueOf,
} from "../shared/wire/shape.ts";

const { WATCHER_ROLE_DATA_PLANE: DATA_PLANE, WATCHER_ROLE_OBSERVER: OBSERVER } = WatcherRole;

const COMMON = message<Omit<wire.Agent, "xds">>()({
  role: named(
    "isDataPlane",
    convert(
      (role: WatcherRole) => role === DATA_PLANE,
      (is) => (is ? DATA_PLANE : OBSERVER),
    ),
  ),
  state: enumShape(wire.AgentState, "AGENT_STATE", "unknown"),
  version: count,
  lag: millis,
  locality: convert(
    (place: Locality | undefined) => (place ? localityFromWire(place) : NO_LOCALITY),
    localityToWire,
  ),
  connected: millis,
  versionsBehind: count,
});

/** A watcher or an xDS client. Many processes may share the id of one xDS client. */
export interface AgentStatus extends ValueOf<typeof COMMON> {
  /** Some of the clusters that an xDS client requested. Absent for a watcher. */
  readonly xdsClusters?: readonly string[] | undefined;
  /** Whether an xDS client requested Envoy's session affinity filters. */
  readonly hasSessionFilters?: boolean | undefined;
}

export const AGENT_CONVERTER = convert<wire.Agent, AgentStatus>(
  ({ xds, ...common }) => ({
    ...COMMON.read(common),
    xdsClusters: xds?.clusters,
    hasSessionFilters: xds?.hasSessionFilters,
  }),
  ({ xdsClusters, hasSessionFilters = false, ...common }) => ({
    ...COMMON.write(common),
    xds: xdsClusters && { clusters: [...xdsClusters], hasSessionFilters },
  }),
);
