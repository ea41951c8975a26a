import { MetricsText } from "../../../core/model/metrics-text.ts";
import { addedTo } from "../../../core/tap/counter-sums.ts";
import type { TrafficCounters } from "../../../core/tap/traffic-counters.ts";
import type { AccessRecord } from "../../../data-plane/telemetry/access-record.ts";
import type { RequestTap } from "../../../data-plane/telemetry/request-tap.ts";
import type { AdminRoutes, PlainRoutes } from "../../../ports/admin-http.ts";
import type { HttpAnswer } from "../../../ports/http-answer.ts";
import { mergedMetrics } from "./core/merged-metrics.ts";
import type { ToPrimary, WorkerProcess } from "./ports/messages.ts";
import type { WorkerPool } from "./worker-pool.ts";

type Worker = Pick<WorkerProcess<never>, "send">;

/** The admin pages that count requests, for all processes of an agent. */
export class MergedPages<Settings> {
  readonly #tap: Pick<RequestTap, "record">;
  readonly #asked = new Map<
    number,
    { readonly worker: Worker; readonly resolve: (body: unknown) => void }
  >();
  readonly #lastMetrics = new Map<Worker, string>();
  /** What workers that have ended had counted at their last scrape. */
  #ended: string[] = [];
  #lastId = 0;

  constructor(tap: Pick<RequestTap, "record">) {
    this.#tap = tap;
  }

  routes(own: PlainRoutes, pool: () => WorkerPool<Settings> | undefined): AdminRoutes {
    const page = (request: Parameters<PlainRoutes[string]>[0]) =>
      own[request.path]?.(request) as HttpAnswer;
    return {
      ...own,
      "/metrics": async (request) => {
        const theirs = await this.#ask<string>(pool(), "/metrics");
        const answer = page(request);
        const texts = [String(answer.body) + poolMetrics(pool()), ...theirs.values()];
        const body = mergedMetrics(texts, this.#ended);
        for (const [worker, text] of theirs) this.#lastMetrics.set(worker, text);
        return { ...answer, body };
      },
      "/traffic": async (request) => ({
        status: 200,
        body: await this.counters(pool(), () => page(request).body as TrafficCounters),
      }),
      "/tap": (request) => {
        const answer = page(request);
        pool()?.broadcast({ type: "tap", service: request.query.get("service") ?? "" });
        return answer;
      },
    };
  }

  /** The primary knows every service and endpoint that a worker knows. */
  async counters(
    pool: WorkerPool<Settings> | undefined,
    own: () => TrafficCounters,
  ): Promise<TrafficCounters> {
    const theirs = await this.#ask<TrafficCounters>(pool, "/traffic");
    const primary = own();
    const more = [...theirs.values()].flatMap(({ services }) => services);
    return { ...primary, services: addedTo(primary.services, more) };
  }

  /** @param message `undefined` when the worker has ended */
  received(worker: Worker, message: ToPrimary | undefined): void {
    if (message?.type === "page") this.#asked.get(message.id)?.resolve(message.body);
    if (message?.type === "tapped")
      for (const one of message.records) this.#tap.record(one as AccessRecord);
    if (message !== undefined) return;
    for (const asked of this.#asked.values()) if (asked.worker === worker) asked.resolve(undefined);
    const last = this.#lastMetrics.get(worker);
    if (last !== undefined) this.#ended = [mergedMetrics([last], this.#ended)];
    this.#lastMetrics.delete(worker);
  }

  async #ask<Body>(
    pool: WorkerPool<Settings> | undefined,
    path: string,
  ): Promise<Map<Worker, Body>> {
    const bodies = new Map<Worker, Body>();
    const asking = [...(pool?.listening ?? [])].map(async (worker) => {
      const id = ++this.#lastId;
      const body = await new Promise((resolve) => {
        this.#asked.set(id, { worker, resolve });
        worker.send({ type: "page", id, path });
      });
      this.#asked.delete(id);
      if (body !== undefined) bodies.set(worker, body as Body);
    });
    await Promise.all(asking);
    return bodies;
  }
}

function poolMetrics(
  pool:
    | (Pick<WorkerPool<never>, "restartCount"> & { readonly listening: ReadonlySet<unknown> })
    | undefined,
): string {
  const text = new MetricsText();
  const value = 1 + (pool?.listening.size ?? 0);
  text.gauge(
    "weir_agent_workers",
    "Processes that handle requests, including the primary process.",
    [{ value }],
  );
  text.counter(
    "weir_agent_worker_restarts_total",
    "Worker processes that exited and were replaced.",
    [{ value: pool?.restartCount ?? 0 }],
  );
  return text.toString();
}
