import type { ServerLoadReport } from "../../balancing/core/load-report.ts";
import { formatOrcaReport, REPORT_HEADER } from "../../balancing/core/orca-report.ts";
import type { RelayedRequestTraits } from "./response-relay.ts";

export function loadReportHeaderLine(report: ServerLoadReport): string {
  return `${REPORT_HEADER}: ${formatOrcaReport(report)}\r\n`;
}

/** Returns a copy of `request` for which the application's load report is dropped. The agent adds its own report. */
export function withoutReportRequest(request: RelayedRequestTraits): RelayedRequestTraits {
  const { isHead, isOld, upgrade, expectsContinue } = request;
  return { isHead, isOld, upgrade, expectsContinue, asksForReport: false };
}
