import { type MetricFamily, MetricsBuilder } from "../../../../shared/core/metrics-text.ts";

export type RelayOutcome = "forwarded" | "unknown_name" | "unreachable" | "over_limit";

export class RelayMetrics {
  readonly outcomes: Record<RelayOutcome, number> = {
    forwarded: 0,
    unknown_name: 0,
    unreachable: 0,
    over_limit: 0,
  };
  openCount = 0;

  families(): MetricFamily[] {
    const text = new MetricsBuilder();
    text.counter(
      "weir_agent_relay_connections_total",
      "Connections to a gateway's relay. The outcome label is forwarded, unknown_name, unreachable or over_limit.",
      Object.entries(this.outcomes).map(([outcome, value]) => ({ labels: { outcome }, value })),
    );
    text.gauge("weir_agent_relay_open_connections", "Open connections to a gateway's relay.", [
      { value: this.openCount },
    ]);
    return text.families;
  }
}
