import type { FailoverObstacle, RegionView, ServiceFailover } from "../../../gen/weir/v1/region.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { splitImportKey } from "../../../shared/core/regions.ts";
import type { StatusReports } from "../status/status-reports.ts";
import {
  clusterStateOf,
  conflictOf,
  type LinkFacts,
  type RegionState,
  type ReplicaLinkState,
  regionStateOf,
} from "./core/region-state.ts";
import { streamStateOf } from "./region-status.ts";
import type { Regions } from "./regions.ts";
import type { LinkParts } from "./trust/io/trust-poller.ts";

/** Reasons can name the caller, so a large fleet could give thousands. */
const MAX_OBSTACLES = 10;

const UNREPORTED = {
  state: "unknown",
  detail: "it has just started, or is cut off from this replica",
};

type Reports = ReturnType<StatusReports["failovers"]>;

export interface OverviewParts {
  readonly regions: Regions;
  readonly statusReports: StatusReports;
}

/** A replica, as the diagnosis rules and the metrics need it. */
export interface RegionOverviewSource {
  readonly features: { readonly open: { readonly regionTrust: { overview(): RegionView[] } } };
}

/** Combines each region's trust, shared services and the agents' reports. @param link `undefined` without a CA */
export function regionOverview(
  { regions, statusReports }: OverviewParts,
  link: LinkParts | undefined,
): RegionView[] {
  const statuses = regions.status();
  if (statuses.length === 0) return [];
  const reports = Map.groupBy(
    statusReports.failovers(),
    ({ target }) => splitImportKey(target as ServiceKey)?.region,
  );
  return statuses.map(({ name, stream, exported, imported, problems }) => {
    const facts = linkFactsOf(name, link);
    const isJoined = facts.trust === "joined";
    const state = regionStateOf(facts, stream);
    const replicas = isJoined && link ? replicaStatesOf(name, state, link) : [];
    const own = ((isJoined || facts.trust === "paused") && reports.get(name)) || [];
    return {
      name,
      ...clusterStateOf(state, replicas),
      lastHeardMs: facts.heardMs,
      exported: [...exported],
      imported: imported.map(({ service }) => service),
      failingOver: byService(
        own.filter(({ isActive }) => isActive),
        () => [],
      ),
      blockedFailovers: byService(
        own.filter((one) => one.isUnreachable || (one.isForbidden && one.isCaller)),
        obstaclesOf,
      ),
      problems: isJoined ? [...problems] : [],
      replicas,
      conflict: conflictOf(facts),
    };
  });
}

/** Returns a region's state at this replica alone. */
export function ownStateOf(name: string, { imports }: Regions, link: LinkParts): RegionState {
  const running = imports.from(name);
  return regionStateOf(linkFactsOf(name, link), running && streamStateOf(running));
}

function replicaStatesOf(
  name: string,
  own: RegionState,
  { store, contacts }: LinkParts,
): ReplicaLinkState[] {
  const reports = contacts.reportsOf(store.find(name)?.id ?? "");
  const { replicaId: ownId, peerIds } = store.ca;
  return [ownId, ...peerIds].sort().map((replicaId) => {
    const { state, detail } = replicaId === ownId ? own : (reports.get(replicaId) ?? UNREPORTED);
    return { replicaId, state, detail };
  });
}

function linkFactsOf(name: string, link: LinkParts | undefined): LinkFacts {
  if (link === undefined) return { trust: "unsecured" };
  const { store, contacts, learner, clock } = link;
  const region = store.find(name);
  if (region !== undefined && store.isPaused) return { trust: "paused" };
  if (region !== undefined && region.state !== "claimed")
    return {
      trust: region.state,
      ...contacts.of(region.id),
      unusedAddresses: learner.unusedOf(region),
    };
  const isInvited = store.authority.tokens.some(
    ({ invitation, used, expiresAtMs }) =>
      invitation?.region === name && used === 0 && expiresAtMs > clock.wallMs(),
  );
  return { trust: isInvited ? "invited" : "none" };
}

function obstaclesOf(reports: Reports): FailoverObstacle[] {
  const sorted = reports.toSorted((a, b) => (a.agentId < b.agentId ? -1 : 1));
  return Array.from(
    Map.groupBy(sorted, ({ reason }) => reason),
    ([reason, all]) => ({
      kind: all[0]?.isForbidden ? "configuration" : "network",
      reason,
      agentCount: all.length,
      agentId: all[0]?.agentId ?? "",
    }),
  ).slice(0, MAX_OBSTACLES);
}

function byService(
  reports: Reports,
  explain: (reports: Reports) => FailoverObstacle[],
): ServiceFailover[] {
  return Array.from(
    Map.groupBy(reports, ({ service }) => service),
    ([service, all]) => {
      const { agentId = "", reason = "" } = all[0] ?? {};
      return { service, agentCount: all.length, agentId, reason, obstacles: explain(all) };
    },
  ).sort((a, b) => (a.service < b.service ? -1 : 1));
}
