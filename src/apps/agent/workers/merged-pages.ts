import type { AccessRecord } from "../../../proxy/telemetry/access-record.ts";
import { MetricsBuilder } from "../../../shared/core/metrics-text.ts";
import type { AdminRoutes } from "../../../shared/http/admin-http.ts";
import { metricsPage } from "../../../shared/http/metrics-page.ts";
import { CoalescingRunner } from "../../../shared/timing/coalescing-runner.ts";
import type { TrafficCounters } from "../../../telemetry/core/tap/traffic-counters.ts";
import { requireKnownService } from "../admin/known-service.ts";
import type { MeshProxy } from "../runtime/mesh-proxy.ts";
import { mergeCounters } from "./merged-counters.ts";
import { mergeMetrics } from "./merged-metrics.ts";
import type { ToPrimary, WorkerProcess } from "./messages.ts";
import { familyOfSnapshot, type MetricsSnapshot, takeSnapshot } from "./metrics-snapshot.ts";
import type { WorkerPool } from "./worker-pool.ts";

/** The admin pages whose counters are merged across all processes of an agent. */
export class MergedAdminPages<Settings> {
  readonly #proxy: MeshProxy;
  readonly #pool: () => WorkerPool<Settings> | undefined;
  readonly #lastMetrics = new Map<WorkerProcess<Settings>, MetricsSnapshot>();
  /** The metrics of exited workers, as of their last scrape. The next scrape sums them up. */
  readonly #ended: MetricsSnapshot[] = [];
  /** Concurrent scrapes share a run, which limits the memory, and counts each exited worker once. */
  readonly #scrapes = new CoalescingRunner<void, MetricsSnapshot>(() => this.#metrics());

  constructor(proxy: MeshProxy, pool: () => WorkerPool<Settings> | undefined) {
    this.#proxy = proxy;
    this.#pool = pool;
  }

  routes(): AdminRoutes {
    const own = this.#proxy.pages();
    return {
      ...own,
      "/metrics": async () => metricsPage((await this.#scrapes.run()).map(familyOfSnapshot)),
      "/traffic": async ({ query }) => {
        const name = query.get("service");
        const only =
          name === undefined
            ? undefined
            : [requireKnownService(this.#proxy.plane.table.entries(), name)];
        return { status: 200, body: await this.counters(() => this.#proxy.traffic(only)) };
      },
      "/tap": (request) => {
        const answer = own["/tap"]?.(request) ?? { status: 404, body: "" };
        this.#pool()?.broadcast({ type: "tap", service: request.query.get("service") ?? "" });
        return answer;
      },
    };
  }

  async counters(own: () => Promise<TrafficCounters>): Promise<TrafficCounters> {
    // The sum has the primary's time, so all processes must read their counters together.
    const [theirs, counters] = await Promise.all([this.#pool()?.ask("traffic"), own()]);
    return mergeCounters(counters, [...(theirs?.values() ?? [])]);
  }

  /** @param message `undefined` when the worker has exited */
  received(worker: WorkerProcess<Settings>, message: ToPrimary | undefined): void {
    if (message?.type === "tapped")
      for (const one of message.records) this.#proxy.tap.record(one as AccessRecord);
    if (message !== undefined) return;
    const last = this.#lastMetrics.get(worker);
    if (last !== undefined) this.#ended.push(last);
    this.#lastMetrics.delete(worker);
  }

  async #metrics(): Promise<MetricsSnapshot> {
    const pool = this.#pool();
    // A worker may have exited since it answered. Its previous metrics are then among the ended ones.
    for (const [worker, metrics] of (await pool?.ask("metrics")) ?? [])
      if (pool?.listening.has(worker)) this.#lastMetrics.set(worker, metrics);
    const own = new MetricsBuilder();
    own.gauge(
      "weir_agent_workers",
      "Processes that handle requests, including the primary process.",
      [{ value: 1 + (pool?.listening.size ?? 0) }],
    );
    own.counter(
      "weir_agent_worker_restarts_total",
      "Worker processes that exited and were replaced.",
      [{ value: pool?.restartCount ?? 0 }],
    );
    const primary = await takeSnapshot([...this.#proxy.metrics(), ...own.families]);
    const endedCount = this.#ended.length;
    const { all, ended } = await mergeMetrics(
      [primary, ...this.#lastMetrics.values()],
      this.#ended,
    );
    this.#ended.splice(0, endedCount, ended);
    return all;
  }
}
