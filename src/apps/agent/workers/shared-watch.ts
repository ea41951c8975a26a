import type {
  EndpointWatch,
  InFlightRequestSource,
  WatchedServices,
} from "../../../client/endpoint-watch.ts";
import type { Uplink, UplinkFactory, UplinkOptions } from "../../../proxy/uplink.ts";
import { type LimitShare, MAX_DEMANDS } from "../../../routing/core/limits/limit-spec.ts";
import type { BackupMoveReport } from "../../../shared/core/backup-move.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { registrationKey } from "../../../shared/core/registration-key.ts";
import type { FailoverReport } from "../../../shared/core/status-report.ts";
import { mergeBackupMoves } from "./core/merge-backup-moves.ts";
import { mergeFailovers } from "./core/merge-failovers.ts";
import {
  divideRateLimits,
  type ProcessDemand,
  rateLimitKey,
  sumDemands,
} from "./core/process-shares.ts";
import type { ServiceChange, ToPrimary } from "./messages.ts";
import { WorkerSubscriptions } from "./worker-subscriptions.ts";

export interface WorkerWatchListener {
  received(message: ToPrimary): void;
  ended(): void;
}

type Send = (
  message: ServiceChange | { readonly type: "shares"; readonly shares: readonly LimitShare[] },
) => void;

/**
 * Shares the primary's Watch stream with the workers. Acknowledges an update once all processes have applied it, and
 * sums their in-flight requests.
 */
export class SharedWatch {
  readonly #views = new Set<WorkerSubscriptions>();
  /** The last rate limit demand of each process. The key `undefined` stands for the primary. */
  readonly #demands = new Map<WorkerSubscriptions | undefined, readonly ProcessDemand[]>();
  readonly #failovers = new Map<WorkerSubscriptions, readonly FailoverReport[]>();
  readonly #backupMoves = new Map<WorkerSubscriptions, readonly BackupMoveReport[]>();
  #sums = sumDemands([]);
  #parts = new Map<string, number>();
  #open: (UplinkOptions & { readonly watch: EndpointWatch }) | undefined;

  readonly open: UplinkFactory = (options, openWatch) => {
    const watch = openWatch({
      services: this.#services(options),
      requests: this.#requests(options),
      onLimits: ({ shares, toWatch }) => {
        for (const one of shares)
          if (this.#sums.has(rateLimitKey(one))) this.#parts.set(rateLimitKey(one), one.share);
        options.limits.apply({ shares: [], toWatch });
      },
    });
    this.#open = { ...options, watch };
    return this.#uplink(watch, options);
  };

  /** Must be called after `open`. */
  attach(send: Send): WorkerWatchListener {
    const view = new WorkerSubscriptions(send);
    this.#views.add(view);
    return {
      received: (message) => this.#received(view, message, send),
      ended: () => {
        this.#views.delete(view);
        this.#demands.delete(view);
        this.#failovers.delete(view);
        this.#backupMoves.delete(view);
        for (const key of view.keys) {
          this.#open?.watch.reportRequests(key, endpointsOf(view, key));
          view.forget(key);
        }
        view.confirm(Number.POSITIVE_INFINITY);
      },
    };
  }

  #received(view: WorkerSubscriptions, message: ToPrimary, send: Send): void {
    if (this.#open === undefined) return;
    const { table, watch } = this.#open;
    if (message.type === "subscribe") {
      const { namespace, service } = splitServiceKey(message.key);
      const entry = table.subscribe(namespace, service);
      // The empty callback marks the service as in use, so that the table keeps the service.
      if (entry !== undefined)
        view.follow(
          entry,
          table.follow(entry, () => undefined),
        );
    } else if (message.type === "unsubscribe") view.forget(message.key);
    else if (message.type === "failovers") this.#failovers.set(view, message.reports);
    else if (message.type === "backup-moves") this.#backupMoves.set(view, message.reports);
    else if (message.type === "traffic") {
      watch.reportTraffic(message.traffic);
      if (!watch.state.isConnected)
        this.#open.onReportsDropped?.(message.traffic.filter(({ isServed }) => isServed).length);
    } else if (message.type === "demand")
      send({ type: "shares", shares: this.#sharesOf(view, message.demands) });
    else if (message.type === "busy") {
      view.recordInFlight(message);
      // Report the in-flight counts first, because the server relies on them as soon as it gets the acknowledgement.
      watch.reportRequests(
        message.key,
        message.counts.map(([endpoint]) => endpoint),
      );
      view.confirm(message.sequence);
    }
  }

  #sharesOf(
    process: WorkerSubscriptions | undefined,
    demands: readonly ProcessDemand[],
  ): LimitShare[] {
    this.#demands.set(process, demands);
    this.#sums = sumDemands(this.#demands.values());
    this.#parts = new Map([...this.#parts].filter(([name]) => this.#sums.has(name)));
    return divideRateLimits(demands, this.#sums, this.#parts);
  }

  #services({ table }: UplinkOptions): WatchedServices {
    return {
      wantsAll: table.wantsAll,
      entries: () => table.entries(),
      entry: (key) => table.entry(key),
      apply: (update, epoch) => {
        const result = table.apply(update, epoch);
        const entry = table.entry(serviceKey(update.namespace, update.service));
        if (entry !== undefined && (update.type === "service" || result?.outcome === "applied"))
          for (const view of this.#views)
            view.publish(entry, result?.evicted ?? [], result?.changes);
        return result;
      },
    };
  }

  #requests({ table }: UplinkOptions): InFlightRequestSource {
    const views = this.#views;
    return {
      inFlightOf: (key, endpoint) =>
        [...views].reduce(
          (sum, view) =>
            sum + (view.inFlightCountsOf(key)?.get(registrationKey(endpoint))?.[1] ?? 0),
          table.inFlightOf(key, endpoint),
        ),
      reasonOf: (key, endpoint) => table.reasonOf(key, endpoint),
      retiredOf: (key) => [
        ...table.retiredOf(key),
        ...[...views].flatMap((view) => endpointsOf(view, key)),
      ],
      applied: (key) => Promise.all([...views].map((view) => view.applied(key))),
    };
  }

  #uplink(watch: EndpointWatch, { limits }: UplinkOptions): Uplink {
    return {
      get state() {
        return watch.state;
      },
      get lastHeardAtMs() {
        return watch.lastHeardAtMs;
      },
      start: () => watch.start(),
      stop: () => watch.stop(),
      subscribe: (namespace, service) => watch.subscribe(namespace, service),
      unsubscribe: (namespace, service) => watch.unsubscribe(namespace, service),
      reportTraffic: (traffic) => watch.reportTraffic(traffic),
      becameIdle: (key, endpoint) => watch.reportRequests(key, [endpoint]),
      shareFailovers: (own) => mergeFailovers([own, ...this.#failovers.values()].flat()),
      shareBackupMoves: (own) => mergeBackupMoves([own, ...this.#backupMoves.values()].flat()),
      reportDemand: () => {
        limits.apply({ shares: this.#sharesOf(undefined, limits.takeDemand(true)), toWatch: [] });
        watch.reportDemand(() =>
          [...this.#sums.values()].filter(({ isShared }) => isShared).slice(0, MAX_DEMANDS),
        );
      },
    };
  }
}

function endpointsOf(view: WorkerSubscriptions, key: ServiceKey): Endpoint[] {
  return Array.from(view.inFlightCountsOf(key)?.values() ?? [], ([endpoint]) => endpoint);
}
