import { REPORT_FORMAT_HEADER } from "../../balancing/core/orca-report.ts";
import type { AttemptListener } from "../exchange.ts";

/** Returns the load report format to request from the endpoint: the client's, the agent's, or `""` for no report. */
export function chooseReportFormat(ofClient: string, listener: AttemptListener): string {
  if (listener.ownReport !== undefined) return "";
  if (ofClient !== "") return ofClient;
  return listener.wantsReport ? REPORT_FORMAT_HEADER.value : "";
}
