import type { Discovery } from "../../../discovery/discovery.ts";
import { compareMoves } from "../../../shared/core/backup-move.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import {
  blockingFirst,
  countExcess,
  hasInstanceProblem,
  problemsFirst,
  type ReportedStatus,
} from "../../../shared/core/status-report.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";
import type { StatusReports } from "./status-reports.ts";

/** The limit on each list, which keeps a response below gRPC's 4 MiB. */
const MAX_LISTED = 1_000;

export interface StatusSource {
  readonly statusReports: StatusReports;
  readonly traffic: MeshTraffic;
  readonly discovery: Discovery;
}

/**
 * Combines the reports of all agents.
 * @param namespace `""` for all namespaces
 * @param name one service of the namespace; `""` for the problems of all services
 */
export function collectReportedStatus(
  { statusReports, traffic, discovery }: StatusSource,
  namespace = "",
  name = "",
): ReportedStatus {
  const wanted = namespace && `${namespace}/${name}`;
  const isWanted = ({ service }: { readonly service: string }): boolean =>
    name === "" ? service.startsWith(wanted) : service === wanted;
  const agents = statusReports.all();
  const instances = agents.flatMap(({ report }) => report.instances).filter(isWanted);
  const closedPorts = agents.flatMap(({ agentId, report }) =>
    report.closedPorts.filter(isWanted).map((port) => ({ agentId, ...port })),
  );
  const saveErrors = agents.flatMap(({ agentId, report: { saveError: error } }) =>
    name === "" && error !== "" ? { agentId, error } : [],
  );
  const setupWarnings = agents.flatMap(({ agentId, report }) =>
    report.setupWarnings.filter(isWanted).map((warning) => ({ agentId, ...warning })),
  );
  const dockerProblems = agents.flatMap(({ agentId, report }) =>
    name === "" ? report.dockerProblems.map((problem) => ({ agentId, ...problem })) : [],
  );
  const backupMoves = agents.flatMap(({ agentId, report }) =>
    name === "" ? [] : report.backupMoves.filter(isWanted).map((move) => ({ agentId, move })),
  );
  const listed = name === "" ? instances.filter(hasInstanceProblem) : problemsFirst(instances);
  const problems = [
    instances.filter(hasInstanceProblem),
    closedPorts,
    saveErrors,
    setupWarnings,
    dockerProblems,
  ];
  const omittedByAgents = agents.reduce((sum, { report }) => sum + (report.omittedCount ?? 0), 0);
  return {
    omittedCount: omittedByAgents + countExcess(problems, MAX_LISTED),
    instances: listed.slice(0, MAX_LISTED),
    closedPorts: everyServiceFirst(closedPorts.sort(byAgentId)).slice(0, MAX_LISTED),
    saveErrors: saveErrors.sort(byAgentId).slice(0, MAX_LISTED),
    setupWarnings: setupWarnings.sort(byAgentId).slice(0, MAX_LISTED),
    dockerProblems: blockingFirst(dockerProblems.sort(byAgentId)).slice(0, MAX_LISTED),
    backupMoves: backupMoves.sort((a, b) => compareMoves(a.move, b.move)).slice(0, MAX_LISTED),
    unknownNames: traffic.store.unknown
      .calls(traffic.clock.nowMs())
      .map(({ name: service, recentCount: count, source }) => ({ service, count, source }))
      .filter(
        (one) =>
          one.count > 0 && isWanted(one) && !discovery.find(one.service as ServiceKey)?.exists,
      ),
  };
}

function byAgentId(a: { readonly agentId: string }, b: { readonly agentId: string }): number {
  return Number(a.agentId > b.agentId) - Number(a.agentId < b.agentId);
}

/** Moves one port of each service to the front, so that a service with many callers cannot hide another outage. */
function everyServiceFirst(ports: ReportedStatus["closedPorts"]): ReportedStatus["closedPorts"] {
  const groups = [...Map.groupBy(ports, ({ service }) => service).values()];
  return [
    ...groups.flatMap((group) => group.slice(0, 1)),
    ...groups.flatMap((group) => group.slice(1)),
  ];
}
