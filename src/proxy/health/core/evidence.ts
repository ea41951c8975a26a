import type { BalancingConfig } from "../../../balancing/core/balancing.ts";
import { MOMENT_MS } from "../../../balancing/core/ejection-time.ts";
import type { FailureCause } from "../../../balancing/core/endpoint-health.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import { MAX_EXAMINED, meanFailureRates } from "../../../balancing/core/outlier-evidence.ts";
import { INSTANT_MS } from "./attempt-result.ts";
import { FailureRun } from "./failure-run.ts";
import { type Operation, Operations } from "./operations.ts";
import { type OutboundRequest, originOf } from "./request-kind.ts";
import { SEVERAL } from "./tally.ts";

export interface OpenAttempt {
  readonly request: OutboundRequest;
  /** Whether the endpoint has the complete request, and has not begun to respond. */
  readonly isAwaited: boolean;
}

export type EvidenceSource = { readonly settings: BalancingConfig & { retryAttempts: number } };

type Wait = { attempt: OpenAttempt; operation: Operation; beganAtMs: number };

/** Collects the failure runs of one service's endpoints. `ServiceHealth` draws the conclusions. */
export class Evidence {
  readonly operations = new Operations();
  readonly runs = new Map<EndpointLoad, FailureRun>();
  /** The failures of each priority add up, so that its instances need not fail one after another. */
  readonly sharedRuns = new Map<number, FailureRun>();
  readonly service: EvidenceSource;
  readonly #waits = new Map<EndpointLoad, Wait[]>();
  /** When a success of each priority was last sampled. Naming the operation of every request would take too long. */
  readonly #sampledAtMs: number[] = [];

  constructor(service: EvidenceSource) {
    this.service = service;
  }

  /** Call before the failure affects the endpoint's success rate. @returns the endpoint's run and that of its priority */
  failed(load: EndpointLoad, cause: FailureCause, beganAtMs: number, nowMs: number): FailureRun[] {
    const { priority } = load.endpoint;
    const sampledAtMs = this.#sampledAtMs[priority];
    const usualRate = meanFailureRates([load], nowMs)?.measuredRate ?? 0;
    const start = (): FailureRun => new FailureRun(nowMs, usualRate, sampledAtMs !== undefined);
    const own = this.runs.get(load) ?? start();
    const shared = this.sharedRuns.get(priority) ?? start();
    this.runs.set(load, own);
    this.sharedRuns.set(priority, shared);
    const askedAtMs = Math.max(beganAtMs, load.answeredAtMs);
    own.add(cause, askedAtMs, nowMs);
    if (shared !== own) shared.add(cause, Math.max(askedAtMs, sampledAtMs ?? askedAtMs), nowMs);
    return [own, shared];
  }

  /** Makes the endpoint's runs cover requests like this one. */
  include(load: EndpointLoad, request: OutboundRequest): void {
    const { own } = this.operations.add(request);
    for (const run of [this.runs.get(load), this.sharedRuns.get(load.endpoint.priority)])
      run?.include(own, ...originOf(request, this.service.settings));
  }

  covers(load: EndpointLoad, request: OutboundRequest): boolean {
    const origin = originOf(request, this.service.settings);
    return this.runs.get(load)?.covers(this.operations.find(request), ...origin) !== false;
  }

  answered(load: EndpointLoad, request: OutboundRequest, beganAtMs: number, atMs: number): void {
    const { priority } = load.endpoint;
    if (this.sharedRuns.size > 0) this.sharedRuns.delete(priority);
    if (this.runs.size + this.#waits.size > 0) this.forget(load);
    const tookMs = atMs - beganAtMs;
    const sampledAtMs = this.#sampledAtMs[priority] ?? Number.NEGATIVE_INFINITY;
    if (tookMs < MOMENT_MS && atMs - sampledAtMs < INSTANT_MS) return;
    this.#sampledAtMs[priority] = Math.max(sampledAtMs, atMs);
    for (const one of Object.values(this.operations.add(request))) one.worked(tookMs, atMs);
  }

  /**
   * Watches an attempt that begins while its endpoint is silent, because patient callers produce no timeout for a long time.
   * @returns whether earlier attempts are overdue, and now count as silence
   */
  watch(load: EndpointLoad, attempt: OpenAttempt, nowMs: number): boolean {
    const waits = this.#waits.get(load) ?? [];
    if (nowMs - (waits.at(-1)?.beganAtMs ?? 0) < INSTANT_MS) return false;
    const isNew = (wait: Wait): boolean => nowMs - wait.beganAtMs < MOMENT_MS;
    const open = waits.filter((one) => isNew(one) || one.attempt.isAwaited);
    const overdue = open.filter(
      (one) => !isNew(one) && one.operation.isOverdue(nowMs - one.beganAtMs),
    );
    const kept = open.filter((one) => !overdue.includes(one));
    // Unless an operation has responded several times, it may be a long poll.
    const operation = this.operations.add(attempt.request).found;
    if (operation.successes >= SEVERAL) kept.push({ attempt, operation, beganAtMs: nowMs });
    this.#waits.set(load, kept.slice(0, MAX_EXAMINED));
    for (const one of overdue) {
      // An attempt is watched only after a moment of silence, which counts too.
      this.failed(load, "silence", one.beganAtMs - MOMENT_MS, nowMs);
      this.include(load, one.attempt.request);
    }
    return overdue.length > 0;
  }

  /** Forgets an endpoint that responds, has left or has been repaired. Its failures then say nothing about its peers. */
  forget(load: EndpointLoad): void {
    if (this.runs.delete(load)) this.sharedRuns.delete(load.endpoint.priority);
    this.#waits.delete(load);
  }
}
