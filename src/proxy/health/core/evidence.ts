import type { FailureCause } from "../../../balancing/core/endpoint-health.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import { recentFailureRate } from "../../../balancing/core/outlier-evidence.ts";
import { FailureRun, MOMENT_MS, PATIENCE_MS, SEVERAL_OPERATIONS } from "./failure-run.ts";
import { type OutboundRequest, operationOfRequest, type RequestKind } from "./request-kind.ts";

/** Naming an operation takes time, so successes are sampled at this interval. */
const SAMPLE_MS = 250;

/** Limits the open attempts that are watched per silent endpoint. */
const MAX_WAITS = 16;

/** How many slow operations are remembered, and for how long. */
const SLOW = { maxCount: 32, forMs: 600_000 };

export interface OpenAttempt {
  /** Whether the endpoint has the complete request, and has not begun to respond. */
  readonly isAwaited: boolean;
}

interface Wait {
  readonly attempt: OpenAttempt;
  readonly kind: RequestKind;
  readonly beganAtMs: number;
}

/** The instances of one priority. Their failures add up, so that they need not fail one after another. */
class PriorityEvidence {
  run: FailureRun | undefined;
  servedOperation: string | undefined;
  /** The different operation that succeeded before that one, which may be rare. */
  servedEarlier: string | undefined;
  sampledAtMs = Number.NEGATIVE_INFINITY;
}

/** Collects what one service's attempts show about its endpoints. `ServiceHealth` draws the conclusions. */
export class Evidence {
  readonly #runs = new Map<EndpointLoad, FailureRun>();
  readonly #waits = new Map<EndpointLoad, Wait[]>();
  readonly #priorities: PriorityEvidence[] = [];
  /** The latest sampled success of each endpoint, whose sessions may use other operations than those of its peers. */
  readonly #served = new WeakMap<EndpointLoad, string>();
  /** When each operation last succeeded after more than `PATIENCE_MS`. Waiting for such an operation is normal. */
  readonly #slow = new Map<string, number>();

  runOf(load: EndpointLoad): FailureRun | undefined {
    return this.#runs.get(load);
  }

  sharedRunOf(load: EndpointLoad): FailureRun | undefined {
    return this.#priorityOf(load).run;
  }

  /** Returns the endpoints that have contributed to the shared run of this endpoint's priority. */
  failingWith(load: EndpointLoad): EndpointLoad[] {
    const sinceMs = this.sharedRunOf(load)?.beganAtMs ?? Number.POSITIVE_INFINITY;
    return [...this.#runs].flatMap(([other, { failedAtMs }]) =>
      other.endpoint.priority === load.endpoint.priority && failedAtMs >= sinceMs ? other : [],
    );
  }

  /** Leaves out the endpoints that are silent themselves. Impatient and waiting clients do not affect their failure rates. */
  *withoutSilent(loads: readonly EndpointLoad[], nowMs: number): Iterable<EndpointLoad> {
    for (const load of loads) {
      const run = this.runOf(load);
      const isSilent =
        run?.cause === "silence" &&
        run.spanMs >= PATIENCE_MS / 2 &&
        nowMs - run.failedAtMs < PATIENCE_MS;
      if (!isSilent) yield load;
    }
  }

  isBroad(load: EndpointLoad): boolean {
    const { run, servedEarlier } = this.#priorityOf(load);
    const served = [servedEarlier, this.#served.get(load)];
    return [this.runOf(load), run].some((one) => served.some((name) => one?.isBroad(name)));
  }

  covers(load: EndpointLoad, kind: RequestKind): boolean {
    return (
      this.runOf(load)?.covers(kind) !== false || this.sharedRunOf(load)?.covers(kind) === true
    );
  }

  include(load: EndpointLoad, kind: RequestKind): void {
    this.runOf(load)?.include(kind);
    this.sharedRunOf(load)?.include(kind);
  }

  /** Call before the failure affects the endpoint's success rate. */
  failed(load: EndpointLoad, cause: FailureCause, beganAtMs: number, nowMs: number): FailureRun {
    const priority = this.#priorityOf(load);
    const start = (): FailureRun =>
      new FailureRun(nowMs, priority.servedOperation, recentFailureRate(load, nowMs));
    const run = this.#runs.get(load) ?? start();
    this.#runs.set(load, run);
    priority.run ??= start();
    run.add(cause, beganAtMs, load.answeredAtMs, nowMs);
    priority.run.add(cause, beganAtMs, Math.max(load.answeredAtMs, priority.sampledAtMs), nowMs);
    return run;
  }

  /** Whether a response that began at this time is older than the endpoint's failures, as at the end of a stream. */
  isOutdated(load: EndpointLoad, answeredAtMs: number): boolean {
    return this.#runs.size > 0 && answeredAtMs < (this.#runs.get(load)?.beganAtMs ?? answeredAtMs);
  }

  answered(load: EndpointLoad, request: OutboundRequest, beganAtMs: number, atMs: number): void {
    const priority = this.#priorityOf(load);
    priority.run = undefined;
    if (this.#runs.size + this.#waits.size > 0) this.forget(load);
    if (atMs - beganAtMs >= PATIENCE_MS) this.#noteSlow(operationOfRequest(request), atMs);
    else if (atMs - priority.sampledAtMs >= SAMPLE_MS) {
      priority.sampledAtMs = atMs;
      const operation = operationOfRequest(request);
      if (operation !== priority.servedOperation) priority.servedEarlier = priority.servedOperation;
      priority.servedOperation = operation;
      this.#served.set(load, operation);
    }
  }

  /**
   * Watches an attempt that begins while its endpoint is silent, because patient callers produce no timeout for a long time.
   * @returns whether earlier attempts have become overdue, and now count as silence
   */
  watch(load: EndpointLoad, attempt: OpenAttempt, kind: RequestKind, nowMs: number): boolean {
    const isNew = ({ beganAtMs }: Wait): boolean => nowMs - beganAtMs < MOMENT_MS;
    const waits = this.#waits.get(load) ?? [];
    const old = waits.filter((one) => !isNew(one) && one.attempt.isAwaited);
    const operations = new Set(old.map((one) => one.kind.operation));
    const { servedOperation } = this.#priorityOf(load);
    const areOverdue =
      servedOperation !== undefined &&
      (operations.has(servedOperation) || operations.size >= SEVERAL_OPERATIONS);
    for (const one of areOverdue ? old : []) {
      // An attempt is watched only after a moment of silence, which counts too.
      this.failed(load, "silence", one.beganAtMs - MOMENT_MS, nowMs);
      this.include(load, one.kind);
    }
    const recent = waits.filter(isNew).slice(0, MAX_WAITS / 2);
    const isSlow = nowMs - (this.#slow.get(kind.operation) ?? -SLOW.forMs) < SLOW.forMs;
    if (!isSlow && recent.every((one) => one.kind.operation !== kind.operation))
      recent.push({ attempt, kind, beganAtMs: nowMs });
    this.#waits.set(load, [...old, ...recent].slice(-MAX_WAITS));
    return areOverdue;
  }

  forget(load: EndpointLoad): void {
    this.#runs.delete(load);
    this.#waits.delete(load);
  }

  /** Forgets an endpoint whose failures say nothing about the future, because it has left or has been repaired. */
  dismiss(load: EndpointLoad): void {
    if (this.#runs.has(load)) this.#priorityOf(load).run = undefined;
    this.forget(load);
  }

  clear(): void {
    for (const load of this.#runs.keys()) this.dismiss(load);
    this.#waits.clear();
  }

  #noteSlow(operation: string, nowMs: number): void {
    this.#slow.delete(operation);
    this.#slow.set(operation, nowMs);
    const [oldest = ""] = this.#slow.keys();
    if (this.#slow.size > SLOW.maxCount) this.#slow.delete(oldest);
  }

  #priorityOf({ endpoint: { priority } }: EndpointLoad): PriorityEvidence {
    this.#priorities[priority] ??= new PriorityEvidence();
    return this.#priorities[priority];
  }
}
