import { hlcWallMs } from "../../../../registry/core/hlc.ts";
import { hasLabels } from "../../../../routing/core/label-subset.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import type { ServiceTraffic } from "../../../../telemetry/core/traffic-report.ts";
import { isPromotedOrAdopted, type RolloutSpec } from "./rollout-spec.ts";
import { exceedsErrorRate, sumSamples } from "./sample.ts";
import { samplesByInstance } from "./samples.ts";
import { REPORT_DELAY_MS } from "./step-time.ts";
import { TrialRequests, Yardstick } from "./trial-requests.ts";
import { instancesInRole } from "./versions.ts";

/** After this many step timeouts, an instance belongs to no running deploy, and a pipeline waits for it only if no other has passed. */
const DEPLOY_TIMEOUTS = 3;

/** What the instances that arrived after a release's verdict mean for its state. */
export interface LateVerdict {
  readonly state: "verifying" | "failing" | "adopted";
  readonly detail: string;
  readonly isStalled: boolean;
}

/** The evidence about a process that has not passed yet. */
interface Trial {
  /** When the process registered, or when it came back behind its old registration. */
  readonly arrivedAtMs: number;
  /** Earlier reports may describe the previous process of this instance id. */
  readonly countsFromMs: number;
  /** Whether this replica has seen the process during its deploy. */
  readonly wasSeenEarly: boolean;
  readonly requests: TrialRequests;
  /** Since when the process has been healthy, and ejected by no caller. */
  steadySinceMs: number;
  requestedAtMs: number;
  /** Stays until the process passes, because callers eject a failing instance and then report nothing about it. */
  failure: string | undefined;
}

interface Process {
  endpoint: Endpoint;
  /** `undefined` once the process has passed, or if the rollout's verdict covers it. */
  trial: Trial | undefined;
  goneAtMs?: number;
}

type OnTrial = Process & { readonly trial: Trial };

/**
 * Judges the instances of the serving version that its rollout has not seen. A label cannot tell a repeated job or a
 * new machine from another build, so only their requests can. All times are wall times.
 */
export class LateInstances {
  readonly #processes = new Map<string, Process>();
  #departed: OnTrial[] = [];
  #yardstick = new Yardstick();
  #spec: RolloutSpec;

  constructor(spec: RolloutSpec) {
    this.#spec = spec;
  }

  /** @param isComplete false while instances may exist that this replica does not list */
  observe(
    spec: RolloutSpec,
    endpoints: readonly Endpoint[],
    wallMs: number,
    isComplete: boolean,
  ): void {
    const isLive = isPromotedOrAdopted(spec);
    // The requests of the replaced version say nothing about the new one.
    if (isLive && !isPromotedOrAdopted(this.#spec)) this.#yardstick = new Yardstick();
    this.#spec = spec;
    const serving = instancesInRole(spec, isLive ? "fresh" : "old", endpoints);
    for (const endpoint of serving) this.#follow(endpoint, wallMs);
    this.#forgetAbsent(serving, endpoints, wallMs, isComplete);
    if (isLive) {
      for (const process of this.#processes.values())
        if (process.trial && process.trial.arrivedAtMs <= spec.changedAtMs)
          process.trial = undefined;
      this.#departed = this.#departed.filter(({ trial }) => trial.arrivedAtMs > spec.changedAtMs);
    }
    this.#judge(wallMs);
  }

  count(traffic: ServiceTraffic, wallMs: number): void {
    const side = traffic.isServed ? "served" : "callers";
    for (const { id, ejectedBy } of traffic.endpoints) if (ejectedBy > 0) this.#ejected(id, wallMs);
    const hasPassed = [...this.#processes.values()].some(({ trial }) => trial === undefined);
    for (const [id, samples] of samplesByInstance(traffic)) {
      const process = this.#processes.get(id);
      if (process === undefined || samples.size === 0) continue;
      const { trial } = process;
      // A replica that has restarted knows of no passed instance, and measures by the long-serving ones.
      const standsIn = trial && !hasPassed && !trial.failure && !trial.wasSeenEarly;
      if (trial === undefined || standsIn) this.#yardstick.add(side, sumSamples(samples));
      if (trial === undefined || wallMs < trial.countsFromMs) continue;
      trial.requests.add(side, samples);
      trial.requestedAtMs = wallMs;
    }
  }

  /** Whether a pipeline may be waiting for the verdict on an instance. */
  isDeploying(wallMs: number): boolean {
    const isUnjudged = this.#spec.state !== "adopted" && !this.#hasJudgedInstance();
    return this.#onTrial().some(
      ({ trial }) => (isUnjudged && trial.wasSeenEarly) || this.#isInDeploy(trial, wallMs),
    );
  }

  /** @returns `undefined` if every instance of the release has passed */
  verdictOn(
    { to, state }: Pick<RolloutSpec, "to"> & { readonly state: string },
    wallMs: number,
  ): LateVerdict | undefined {
    const isOwn = ({ endpoint }: Process): boolean => hasLabels(endpoint.metadata, to);
    const own = this.#onTrial().filter(isOwn);
    for (const process of [...own, ...this.#departed.filter(isOwn)]) {
      const why = this.#whyFailing(process, wallMs);
      const detail = `the instance ${process.endpoint.id} started after the verdict, and ${why}`;
      if (why !== undefined) return { state: "failing", detail, isStalled: false };
    }
    // An adopted release has needed no requests either.
    const awaited = own.filter(
      ({ trial }) =>
        this.#isInDeploy(trial, wallMs) && !(state === "adopted" && this.#works(trial, wallMs)),
    );
    if (awaited.length > 0) {
      const isStalled = awaited.some(({ trial }) => this.#isStalled(trial, wallMs));
      const detail = `${nameOf(awaited)} started after the verdict, and must stay healthy for the step time and pass the tests`;
      return { state: "verifying", detail, isStalled };
    }
    const unproven = own.filter(({ endpoint }) => isUp(endpoint));
    if (unproven.length === 0 || state === "adopted") return undefined;
    const detail = `${nameOf(unproven)} started after the verdict, and neither passed nor failed the tests`;
    // Waiting proves nothing, so a retry of a stalled redeploy must not succeed. A replica that has
    // restarted since the deploy cannot know whether the instances had passed.
    const isStalled =
      !this.#hasJudgedInstance() && unproven.some(({ trial }) => trial.wasSeenEarly);
    return { state: isStalled ? "verifying" : "adopted", detail, isStalled };
  }

  #hasJudgedInstance(): boolean {
    return [...this.#processes.values()].some(
      ({ endpoint, trial, goneAtMs }) => !trial && goneAtMs === undefined && isInService(endpoint),
    );
  }

  #ejected(id: string, wallMs: number): void {
    const trial = this.#processes.get(id)?.trial;
    if (trial !== undefined) trial.steadySinceMs = wallMs;
  }

  #follow(endpoint: Endpoint, wallMs: number): void {
    const known = this.#processes.get(endpoint.id);
    if (known?.endpoint.registrationId !== endpoint.registrationId) {
      if (known !== undefined && known.goneAtMs === undefined) this.#depart(known, wallMs);
      const arrivedAtMs = hlcWallMs(endpoint.firstRegistered ?? 0);
      const isLate = arrivedAtMs > this.#spec.startedAtMs;
      const trial = isLate ? this.#newTrial(arrivedAtMs, known !== undefined, wallMs) : undefined;
      this.#processes.set(endpoint.id, { endpoint, trial });
      return;
    }
    // An application can be replaced while its agent keeps the registration.
    if (known.endpoint.state === "unhealthy" && isUp(endpoint)) {
      const isOpen = known.trial !== undefined && this.#isInDeploy(known.trial, wallMs);
      if (!isOpen) known.trial = this.#newTrial(wallMs, true, wallMs);
    }
    if (known.trial && !isUp(known.endpoint)) known.trial.steadySinceMs = wallMs;
    known.endpoint = endpoint;
    delete known.goneAtMs;
  }

  #newTrial(arrivedAtMs: number, hasPredecessor: boolean, wallMs: number): Trial {
    return {
      arrivedAtMs,
      countsFromMs: wallMs + (hasPredecessor ? REPORT_DELAY_MS : 0),
      wasSeenEarly: this.#isInDeploy({ arrivedAtMs }, wallMs),
      requests: new TrialRequests(),
      steadySinceMs: wallMs,
      requestedAtMs: Number.NEGATIVE_INFINITY,
      failure: undefined,
    };
  }

  /** A removed instance is kept until its last reports have arrived. */
  #forgetAbsent(
    serving: readonly Endpoint[],
    all: readonly Endpoint[],
    wallMs: number,
    isComplete: boolean,
  ): void {
    const idsOf = (some: readonly Endpoint[]): Set<string> => new Set(some.map(({ id }) => id));
    const [servingIds, ids] = [idsOf(serving), idsOf(all)];
    for (const [id, process] of this.#processes) {
      if (servingIds.has(id)) continue;
      if (ids.has(id) || wallMs - (process.goneAtMs ?? wallMs) > REPORT_DELAY_MS)
        this.#processes.delete(id);
      else if (process.goneAtMs === undefined && isComplete) this.#depart(process, wallMs);
    }
    this.#departed = this.#departed.filter(
      ({ goneAtMs = wallMs }) => wallMs - goneAtMs <= REPORT_DELAY_MS,
    );
  }

  /** A process that ends at once has crashed. A waiting pipeline must see that, although nothing is left of it. */
  #depart(process: Process, wallMs: number): void {
    const { endpoint, trial } = process;
    process.goneAtMs = wallMs;
    if (trial && isInService(endpoint) && wallMs - trial.arrivedAtMs < this.#spec.stepTimeMs)
      this.#departed.push({ endpoint, trial, goneAtMs: wallMs });
  }

  /** Each instance can fail alone. The instances of one deploy pass together, as those of a rollout do. */
  #judge(wallMs: number): void {
    const up = this.#onTrial().filter(({ endpoint }) => isUp(endpoint));
    const groups = Map.groupBy(up, ({ trial }) =>
      trial.failure === undefined ? this.#isInDeploy(trial, wallMs) : trial,
    );
    for (const { trial } of up) this.#test([trial]);
    for (const group of groups.values()) {
      if (!this.#test(group.map(({ trial }) => trial))) continue;
      for (const process of group) {
        process.trial.failure = undefined;
        if (this.#isSteady(process.trial, wallMs)) (process as Process).trial = undefined;
      }
    }
  }

  /** Slow requests are forgotten, because a new process may still be warming up. @returns whether the trials pass */
  #test(trials: readonly Trial[]): boolean {
    const requests = trials.map((trial) => trial.requests);
    const verdict = this.#yardstick.compare(requests, this.#spec);
    for (const trial of verdict.kind === "fail" || verdict.kind === "slow" ? trials : []) {
      if (verdict.kind === "fail") trial.failure = verdict.why;
      trial.requests.clear();
    }
    return verdict.kind === "pass";
  }

  #whyFailing({ endpoint, trial, goneAtMs }: OnTrial, wallMs: number): string | undefined {
    if (goneAtMs !== undefined) return "stopped again without a drain";
    const isOverdue = trial.wasSeenEarly && wallMs - trial.arrivedAtMs >= this.#spec.stepTimeoutMs;
    const isSick = isOverdue && !isUp(endpoint);
    return trial.failure ?? (isSick ? "is unhealthy after the step's timeout" : undefined);
  }

  #works(trial: Trial, wallMs: number): boolean {
    const { errorIncrease } = this.#spec;
    return this.#isSteady(trial, wallMs) && !exceedsErrorRate(trial.requests.total, errorIncrease);
  }

  #isSteady({ steadySinceMs }: Trial, wallMs: number): boolean {
    return wallMs - steadySinceMs >= Math.max(this.#spec.stepTimeMs, REPORT_DELAY_MS);
  }

  /** An instance that still gets requests has twice the time, because a quiet service collects them slowly. */
  #isStalled({ arrivedAtMs, requestedAtMs }: Trial, wallMs: number): boolean {
    const { stepTimeMs, stepTimeoutMs } = this.#spec;
    return wallMs - arrivedAtMs >= (wallMs - requestedAtMs < stepTimeMs ? 2 : 1) * stepTimeoutMs;
  }

  #isInDeploy({ arrivedAtMs }: Pick<Trial, "arrivedAtMs">, wallMs: number): boolean {
    const { stepTimeMs, stepTimeoutMs } = this.#spec;
    return wallMs - arrivedAtMs < DEPLOY_TIMEOUTS * Math.max(stepTimeMs, stepTimeoutMs);
  }

  #onTrial(): OnTrial[] {
    return [...this.#processes.values()].filter(
      (one): one is OnTrial =>
        one.trial !== undefined && one.goneAtMs === undefined && isInService(one.endpoint),
    );
  }
}

function isUp({ state }: Endpoint): boolean {
  return state === "healthy" || state === "suspect";
}

function isInService({ state, weight }: Endpoint): boolean {
  return state !== "draining" && weight > 0;
}

function nameOf([first, ...others]: readonly Process[]): string {
  const more = others.length === 0 ? "" : ` and ${others.length} more`;
  return `the instance ${first?.endpoint.id}${more}`;
}
