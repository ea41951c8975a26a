import type { MetricsBuilder } from "../../shared/core/metrics-text.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { CLOSE_REASONS, type ConnectionCounts } from "./connection-counts.ts";

/** @param prefix `weir_agent` for one agent, `weir_service` for the agents of a replica */
export function writeConnectionMetrics(
  text: MetricsBuilder,
  prefix: string,
  services: readonly (readonly [ServiceKey, ConnectionCounts | undefined])[],
): void {
  const rows = services.flatMap(([service, counts]) =>
    counts ? { labels: { service }, counts } : [],
  );
  text.gauge(
    `${prefix}_connections_open`,
    "Open TCP connections and WebSockets to each service.",
    rows.map(({ labels, counts }) => ({ labels, value: counts.open })),
  );
  text.counter(
    `${prefix}_connections_opened_total`,
    "TCP connections and WebSockets that were opened to each service.",
    rows.map(({ labels, counts }) => ({ labels, value: counts.opened })),
  );
  text.counter(
    `${prefix}_connections_closed_total`,
    "Closed TCP connections and WebSockets, by reason: client, instance, dropped, unanswered, reset, idle or mesh.",
    rows.flatMap(({ labels, counts }) =>
      CLOSE_REASONS.map((reason) => ({
        labels: { ...labels, reason },
        value: counts.closed[reason],
      })),
    ),
  );
  text.counter(
    `${prefix}_connection_bytes_total`,
    "Bytes that callers sent or received over TCP connections and WebSockets, including connections that are still open.",
    rows.flatMap(({ labels, counts }) => [
      { labels: { ...labels, direction: "sent" }, value: counts.sentBytes },
      { labels: { ...labels, direction: "received" }, value: counts.receivedBytes },
    ]),
  );
}
