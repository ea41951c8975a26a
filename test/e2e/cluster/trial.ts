import { setTimeout as delay } from "node:timers/promises";
import type { LoadTestReport } from "../../support/load/load-protocol.ts";
import { type Replica, waitUntilAllSettled } from "../harness/cluster.ts";
import type { FaultTrialScale } from "../harness/cluster-scale.ts";
import {
  buildRunOutcome,
  checkRequestRate,
  loadFailureLines,
  type RunOutcome,
} from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import { type ConvergenceResult, waitUntilAgreed } from "./agreement.ts";
import { ChurnGenerator } from "./churn.ts";
import type { MeshUnderTest, PartitionSide } from "./populate.ts";
import { RollingDeploy } from "./rolling-deploy.ts";
import { type RunningLoad, startTraffic } from "./traffic.ts";

/** Changes newer than this may still be propagating. The value is 100 times the usual propagation time. */
const GRACE_MS = 1_000;

/**
 * How long to wait for the removal of an instance whose deregistration was not confirmed. Such an instance is removed
 * when its lease expires, or when its replica is declared dead and the instance does not respond.
 */
const UNCONFIRMED_TIMEOUT_MS = 120_000;

/** The minimum share of the target request rate. The load generator may lag, but too few requests prove little. */
const MIN_RATE_SHARE = 0.8;

interface Healed extends ConvergenceResult {
  readonly fault: string;
}

export interface TrialOptions {
  readonly stage: Stage;
  readonly scale: FaultTrialScale;
  readonly replicas: readonly Replica[];
  readonly mesh: MeshUnderTest;
  /** Each side gets one agent that sends requests. */
  readonly sides: readonly PartitionSide[];
}

/**
 * Injects faults one at a time into a mesh under churn, deployments and load. No live instance may be lost, no removed
 * instance may reappear, no request may fail, and the mesh must converge after each fault.
 */
export class FaultTrial {
  readonly churn: ChurnGenerator;
  readonly #options: TrialOptions;
  readonly #traffic: RunningLoad;
  readonly #deploy: RollingDeploy;
  /** The ids of the replicas that are currently unresponsive. */
  readonly #silent = new Set<string>();
  readonly #healed: Healed[] = [];

  private constructor(options: TrialOptions, traffic: RunningLoad) {
    const { mesh, replicas, scale } = options;
    const changing = { ...mesh, replicas, isSilent: (id: string) => this.#silent.has(id) };
    this.#options = options;
    this.#traffic = traffic;
    this.#deploy = new RollingDeploy(changing);
    this.churn = new ChurnGenerator({
      ...changing,
      services: mesh.churned,
      instances: scale.population.instances,
      perSecond: scale.changesPerSecond,
    });
  }

  /** Starts requests, changes and deployments. */
  static async start(options: TrialOptions): Promise<FaultTrial> {
    const { stage, sides, scale } = options;
    const trial = new FaultTrial(
      options,
      await startTraffic(stage, sides, scale.requestsPerSecond),
    );
    stage.onClose(() => trial.churn.stop() as undefined);
    trial.churn.start();
    trial.#deploy.start();
    return trial;
  }

  /** Runs one fault and waits for convergence. @param silent the replicas that are unresponsive during the fault */
  async during(
    fault: string,
    silent: readonly Replica[],
    happen: () => Promise<void>,
  ): Promise<void> {
    const { stage, scale, replicas, mesh } = this.#options;
    await delay(scale.calmMs);
    stage.note(`${fault} ...`);
    for (const { id } of silent) this.#silent.add(id);
    this.churn.split();
    await happen();
    this.#silent.clear();
    const limits = { graceMs: GRACE_MS, timeoutMs: scale.agreeTimeoutMs };
    const agreed = await waitUntilAgreed({ ...mesh, replicas }, limits);
    this.churn.healed();
    this.#healed.push({ fault, ...agreed });
    stage.note(
      `  healed: tables agree after ${agreed.tablesMs} ms, watchers after ${agreed.watchersMs} ms`,
    );
    stage.note(
      `  ${mesh.check.shrinks} shrinks, ${mesh.check.resurrected} resurrected so far; watchers at ${JSON.stringify(mesh.crowd.spread())}`,
    );
    for (const line of [...agreed.late, ...agreed.problems]) stage.note(`  ${line}`);
    await waitUntilAllSettled(replicas);
  }

  /** Stops the changes and the requests, and evaluates the trial. @param figures extra figures for the result */
  async finish(name: string, figures: Record<string, number> = {}): Promise<RunOutcome> {
    this.churn.stop();
    await this.#deploy.stop();
    const end = await this.#waitForTheEnd();
    const report = await this.#traffic.finish();
    const all = { ...this.#figures(report, end), ...figures };
    return buildRunOutcome(name, all, this.#shortfalls(report, end));
  }

  /** Waits for exact convergence, allowing time for the leases of unconfirmed deregistrations to expire. */
  async #waitForTheEnd(): Promise<ConvergenceResult & { readonly unconfirmed: number }> {
    const { stage, scale, mesh, replicas } = this.#options;
    const unconfirmed = mesh.truth.unconfirmed();
    stage.note(`no more changes; ${unconfirmed.length} instances left without a word`);
    for (const { registrationId } of unconfirmed) mesh.truth.gone(registrationId);
    await delay(GRACE_MS);
    const timeoutMs = unconfirmed.length > 0 ? UNCONFIRMED_TIMEOUT_MS : scale.convergeLimitMs;
    const agreed = await waitUntilAgreed({ ...mesh, replicas }, { timeoutMs, graceMs: 0 });
    stage.note(`everybody agrees ${agreed.watchersMs} ms later`);
    return { ...agreed, unconfirmed: unconfirmed.length };
  }

  #figures(report: LoadTestReport, end: ConvergenceResult & { readonly unconfirmed: number }) {
    const { check, fleet, crowd } = this.#options.mesh;
    const problems = [...this.#healed, end].flatMap((agreed) => agreed.problems);
    const lost = problems.filter((problem) => problem.includes(" lost ")).length;
    const zombies = problems.filter((problem) => problem.includes(" zombie ")).length;
    return {
      requests: report.requests,
      failed: report.failed,
      lost: lost + fleet.wronged.length,
      resurrected: check.resurrected + zombies,
      converge_ms_max: Math.max(...this.#healed.map(({ tablesMs }) => tablesMs)),
      shrinks: check.shrinks,
      watchers_converge_ms_max: Math.max(...this.#healed.map(({ watchersMs }) => watchersMs)),
      faults: this.#healed.length,
      changes: this.churn.changes,
      replaced_under_load: this.#deploy.replaced,
      left_without_a_word: end.unconfirmed,
      untold_losers: fleet.untoldCount,
      failed_drains: this.churn.failedDrains,
      watcher_connects: crowd.moves,
      requests_per_second: Math.round(report.requests / report.seconds),
      latency_ms_p99: report.latencyMs.p99,
    };
  }

  #shortfalls(report: LoadTestReport, end: ConvergenceResult): string[] {
    const { mesh, scale } = this.#options;
    const { check, fleet } = mesh;
    const late = this.#healed.filter(({ watchersMs }) => watchersMs > scale.convergeLimitMs);
    return [
      ...loadFailureLines(report),
      ...checkRequestRate(report, scale.requestsPerSecond * MIN_RATE_SHARE),
      ...check.lines,
      ...fleet.wronged,
      ...late.map(({ fault, watchersMs }) => `${fault}: agreement only after ${watchersMs} ms`),
      ...[...this.#healed, end].flatMap(({ problems }) => problems),
      ...(fleet.untoldCount === 0 ? [] : [`${fleet.untoldCount} losers of an id were not told`]),
      ...(this.#deploy.replaced > 0 ? [] : ["nothing was replaced under load"]),
    ];
  }
}
