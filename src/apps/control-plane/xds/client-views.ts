import type { AgentState, AgentView } from "../../../discovery/watch/agent-views.ts";
import type { XdsSubscription } from "./subscription.ts";
import type { ResourceTypeStream } from "./type-stream.ts";
import type { XdsStream } from "./xds-stream.ts";

/** The most clusters listed per client. A proxy subscribes to every cluster. */
const MAX_LISTED = 10;

/** Groups xDS streams into one view per client. Some clients open a stream per service on one connection. */
export function clientViews(streams: Iterable<XdsStream>, nowMs: number): AgentView[] {
  const clients = new Map<string, XdsStream[]>();
  for (const stream of streams) {
    const key = `${stream.client.node.id} ${stream.client.peer}`;
    clients.getOrInsert(key, []).push(stream);
  }
  return [...clients.values()].flatMap((those) => {
    const [first] = those;
    return first === undefined ? [] : [viewOf(first, those, nowMs)];
  });
}

function viewOf(first: XdsStream, streams: readonly XdsStream[], nowMs: number): AgentView {
  const { node, peer } = first.client;
  const types = streams.flatMap((stream) => [...stream.types.values()]);
  const endpoints = types
    .filter(({ type }) => type === "endpoints")
    .flatMap(({ subscriptions }) => [...subscriptions.values()]);
  const state = stateOf(types);
  return {
    id: node.id,
    peer,
    isDataPlane: true,
    state,
    subscriptionCount: endpoints.length,
    version: Math.max(0, ...endpoints.map(({ ackedVersion }) => ackedVersion)),
    lagMs: 0,
    softwareVersion: `${node.userAgent} ${node.version}`.trim(),
    locality: node.locality,
    lastRejection: types.find(({ rejection }) => rejection !== "")?.rejection.slice(0, 500) ?? "",
    connectedMs: nowMs - first.openedAtMs,
    xdsClusters: [...endpoints.filter(isNotable), ...endpoints.filter((one) => !isNotable(one))]
      .slice(0, MAX_LISTED)
      .map(({ topic }) => topic.name),
    hasSessionFilters: types.some(
      ({ type, subscriptions }) => type === "filter" && subscriptions.size > 0,
    ),
    versionsBehind: state === "synced" ? 0 : Math.max(0, ...endpoints.map(countVersionsBehind)),
  };
}

/** Whether the service is unknown or has policy parameters. Such services are listed first for `weir check`. */
function isNotable({ topic: { view } }: XdsSubscription): boolean {
  return view?.exists !== true || view.defaults?.policy.includes("?") === true;
}

function stateOf(types: readonly ResourceTypeStream[]): AgentState {
  if (types.some(({ rejection }) => rejection !== "")) return "nacked";
  return types.every(({ isUpToDate }) => isUpToDate) ? "synced" : "stale";
}

function countVersionsBehind({ topic, ackedVersion }: XdsSubscription): number {
  return topic.view === undefined ? 0 : topic.view.version - Math.max(0, ackedVersion);
}
