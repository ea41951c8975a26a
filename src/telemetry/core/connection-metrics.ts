import type { MetricsBuilder } from "../../shared/core/metrics-text.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { CLOSE_REASONS, type ConnectionCounts } from "./connection-counts.ts";

/** @param prefix `weir_agent` for one agent, `weir_service` for the agents of a replica */
export function writeConnectionMetrics<Service extends { readonly key: ServiceKey }>(
  text: MetricsBuilder,
  prefix: string,
  services: readonly Service[],
  countsOf: (service: Service) => ConnectionCounts | undefined,
): void {
  const rows = () =>
    services.values().flatMap((one) => {
      const counts = countsOf(one);
      return counts ? [{ labels: { service: one.key }, counts }] : [];
    });
  text.gauge(
    `${prefix}_connections_open`,
    "Open TCP connections and WebSockets to each service.",
    rows().map(({ labels, counts }) => ({ labels, value: counts.open })),
  );
  text.counter(
    `${prefix}_connections_opened_total`,
    "TCP connections and WebSockets that were opened to each service.",
    rows().map(({ labels, counts }) => ({ labels, value: counts.opened })),
  );
  text.counterBy(
    `${prefix}_connections_closed_total`,
    "Closed TCP connections and WebSockets, by reason: client, instance, dropped, unanswered, reset, idle or mesh.",
    "reason",
    CLOSE_REASONS,
    rows().map(({ labels, counts }) => ({ labels, counts: counts.closed })),
  );
  text.counterBy(
    `${prefix}_connection_bytes_total`,
    "Bytes that callers sent or received over TCP connections and WebSockets, including connections that are still open.",
    "direction",
    ["sent", "received"],
    rows().map(({ labels, counts }) => ({
      labels,
      counts: { sent: counts.sentBytes, received: counts.receivedBytes },
    })),
  );
}
