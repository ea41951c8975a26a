import { OrcaLoadReport } from "../gen/xds/data/orca/v3/orca_load_report.ts";
import type { LoadReport, ServerLoadReport } from "./core/load-report.ts";
import { OrcaMetrics, utilizationAt } from "./core/orca-report.ts";

/** The trailer by which gRPC servers report their load. Source: gRFC A51. */
export const GRPC_LOAD_REPORT_TRAILER = "endpoint-load-metrics-bin";

/** The binary format has the same metrics as the text format, but without rounding. */
export function encodeOrcaReport(report: ServerLoadReport): Uint8Array {
  const { inFlight, idleMs, errorRate } = report;
  return OrcaLoadReport.encode({
    cpuUtilization: 0,
    applicationUtilization: utilizationAt(report.meanInFlight),
    rpsFractional: report.requestsPerSecond,
    eps: report.failuresPerSecond,
    namedMetrics: new Map([
      ["in_flight", inFlight],
      ["idle_ms", idleMs],
      ["error_rate", errorRate],
    ]),
  }).finish();
}

/** @returns `undefined` if the report is invalid or contains no load metric */
export function decodeOrcaReport(bytes: Uint8Array): LoadReport | undefined {
  let report: OrcaLoadReport;
  try {
    report = OrcaLoadReport.decode(bytes);
  } catch {
    return undefined;
  }
  const metrics = new OrcaMetrics();
  for (const [name, value] of report.namedMetrics) metrics.set(`named_metrics.${name}`, value);
  const { applicationUtilization, cpuUtilization, rpsFractional, eps } = report;
  // Protobuf decodes an unset value as 0.
  if (cpuUtilization !== 0) metrics.set("cpu_utilization", cpuUtilization);
  if (applicationUtilization !== 0) metrics.set("application_utilization", applicationUtilization);
  metrics.set("rps_fractional", rpsFractional);
  metrics.set("eps", eps);
  return metrics.report();
}
