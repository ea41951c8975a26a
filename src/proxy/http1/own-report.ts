import type { ServedReport } from "../../balancing/core/load-report.ts";
import { orcaReport, REPORT_HEADER } from "../../balancing/core/orca-report.ts";
import type { RelayedRequest } from "./response-relay.ts";

export function loadReportHeaderLine(report: ServedReport): string {
  return `${REPORT_HEADER}: ${orcaReport(report)}\r\n`;
}

/** Returns a copy of the request for which the application's load report is dropped. The agent adds its own report. */
export function withoutReport(request: RelayedRequest): RelayedRequest {
  const { isHead, isOld, upgrade, expectsContinue } = request;
  return { isHead, isOld, upgrade, expectsContinue, asksForReport: false };
}
