import type { InstanceReport, ReportedStatus } from "../../shared/core/status-report.ts";
import { formatCount } from "./format-stats.ts";

export interface ReportedProblem {
  readonly urgency: "error" | "warning";
  readonly kind: string;
  readonly subject: string;
  readonly cause: string;
}

export function instanceProblems({
  service,
  instanceId,
  healthCheck,
  protocolMismatch,
}: InstanceReport): ReportedProblem[] {
  const subject = `${service} ${instanceId}`;
  const problems: ReportedProblem[] = [];
  if (healthCheck?.isPassing === false) {
    const cause = `${healthCheck.result || "no reason given"} (${healthCheck.target || "set by the application"})`;
    problems.push({ urgency: "error", kind: "Unhealthy", subject, cause });
  }
  if (protocolMismatch !== undefined) {
    const cause = `registered as HTTP, but port ${protocolMismatch.port} ${protocolMismatch.evidence}`;
    problems.push({ urgency: "warning", kind: "Wrong protocol", subject, cause });
  }
  return problems;
}

/** Lists the problems of callers, which belong to no instance. */
export function callerProblems({
  closedPorts,
  unknownNames,
  saveErrors,
}: ReportedStatus): ReportedProblem[] {
  return [
    ...closedPorts.map(
      ({ agentId, address, reason }): ReportedProblem => ({
        urgency: "error",
        kind: "Port closed",
        subject: `${address} of agent ${agentId}`,
        cause: reason,
      }),
    ),
    ...unknownNames.map(
      ({ service, count, source }): ReportedProblem => ({
        urgency: "warning",
        kind: "Unknown name",
        subject: service,
        cause: `${formatCount(count, "call")} failed recently${source && `; one caller is ${source}`}`,
      }),
    ),
    ...saveErrors.map(
      ({ agentId, error }): ReportedProblem => ({
        urgency: "warning",
        kind: "Endpoints not saved",
        subject: `agent ${agentId}`,
        cause: error,
      }),
    ),
  ];
}
