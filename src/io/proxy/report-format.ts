import { REPORT_FORMAT_HEADER } from "../../core/balancing/orca-report.ts";
import type { AttemptListener } from "../../ports/exchange.ts";

/** In which form the endpoint is asked to report its load: the client's or the agent's own; `""` for not at all. */
export function reportFormat(ofClient: string, listener: AttemptListener): string {
  if (listener.ownReport !== undefined) return "";
  if (ofClient !== "") return ofClient;
  return listener.wantsReport ? REPORT_FORMAT_HEADER.value : "";
}
