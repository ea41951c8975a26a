import type { MetricsBuilder } from "../../../shared/core/metrics-text.ts";
import type { StatusReports } from "./status-reports.ts";

/** Limits the metric's series, because agents choose the service names. */
const MAX_SERVICES = 1_000;

export function writeStatusMetrics(text: MetricsBuilder, reports: StatusReports): void {
  const ports = reports.all().flatMap(({ report }) => report.closedPorts);
  text.gauge(
    "weir_service_closed_ports",
    "Local ports of a TCP service that refuse connections. Every replica counts the ports of all agents.",
    [...Map.groupBy(ports, ({ service }) => service)]
      .slice(0, MAX_SERVICES)
      .map(([service, closed]) => ({ labels: { service }, value: closed.length })),
  );
}
