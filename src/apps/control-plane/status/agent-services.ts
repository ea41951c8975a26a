import type { StatusReports } from "./status-reports.ts";

/**
 * Returns the services whose instances each agent checks, by agent id, for the agents of all replicas. An agent's hello
 * names only the services that have an inbound port, which an unsecured mesh does not use.
 */
export function servicesByAgent(reports: Pick<StatusReports, "all">): Map<string, Set<string>> {
  const found = new Map<string, Set<string>>();
  for (const { agentId, report } of reports.all())
    for (const { service } of report.instances)
      found.getOrInsertComputed(agentId, () => new Set()).add(service);
  return found;
}
