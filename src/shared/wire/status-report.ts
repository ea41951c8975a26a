import type * as wire from "../../gen/weir/v1/status.ts";
import type { InstanceReport, ReportedStatus, StatusReport } from "../core/status-report.ts";

export function statusReportToWire(report: StatusReport): wire.StatusReport {
  return {
    ...report,
    instances: report.instances.map(instanceToWire),
    closedPorts: [...report.closedPorts],
    setupWarnings: [...report.setupWarnings],
    dockerProblems: [...report.dockerProblems],
    failovers: [...report.failovers],
    backupMoves: [...report.backupMoves],
    omittedCount: report.omittedCount ?? 0,
  };
}

export function reportedStatusToWire(status: ReportedStatus): wire.GetReportedStatusResponse {
  return {
    instances: status.instances.map(instanceToWire),
    closedPorts: [...status.closedPorts],
    saveErrors: [...status.saveErrors],
    setupWarnings: [...status.setupWarnings],
    dockerProblems: [...status.dockerProblems],
    backupMoves: [...status.backupMoves],
    unknownNames: [...status.unknownNames],
    omittedCount: status.omittedCount,
  };
}

function instanceToWire({
  healthCheck,
  protocolMismatch,
  exit,
  ...ids
}: InstanceReport): wire.InstanceReport {
  return {
    ...ids,
    healthCheck,
    protocolMismatch,
    exit: exit && { ...exit, isOutOfMemory: exit.isOutOfMemory === true },
  };
}
