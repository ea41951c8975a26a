import type { RegionView, ServiceFailover } from "../../../gen/weir/v1/region.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { splitImportKey } from "../../../shared/core/regions.ts";
import type { StatusReports } from "../status/status-reports.ts";
import { type LinkFacts, regionStateOf } from "./core/region-state.ts";
import type { Regions } from "./regions.ts";
import type { LinkParts } from "./trust/io/trust-poller.ts";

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
    const own = (isJoined && reports.get(name)) || [];
    return {
      name,
      ...regionStateOf(facts, stream),
      lastHeardMs: facts.heardMs,
      exported: [...exported],
      imported: imported.map(({ service }) => service),
      failingOver: byService(own.filter(({ isActive }) => isActive)),
      blockedFailovers: byService(
        own.filter((one) => one.isUnreachable || (one.isForbidden && one.isCaller)),
      ),
      problems: isJoined ? [...problems] : [],
    };
  });
}

function linkFactsOf(name: string, link: LinkParts | undefined): LinkFacts {
  if (link === undefined) return { trust: "unsecured" };
  const { store, contacts, clock } = link;
  const region = store.find(name);
  if (region !== undefined && region.state !== "claimed")
    return { trust: region.state, ...contacts.of(region.id) };
  const isInvited = store.authority.tokens.some(
    ({ invitation, used, expiresAtMs }) =>
      invitation?.region === name && used === 0 && expiresAtMs > clock.wallMs(),
  );
  return { trust: isInvited ? "invited" : "none" };
}

function byService(reports: ReturnType<StatusReports["failovers"]>): ServiceFailover[] {
  return Array.from(
    Map.groupBy(reports, ({ service }) => service),
    ([service, all]) => {
      const { agentId = "", reason = "" } = all[0] ?? {};
      return { service, agentCount: all.length, agentId, reason };
    },
  ).sort((a, b) => (a.service < b.service ? -1 : 1));
}
