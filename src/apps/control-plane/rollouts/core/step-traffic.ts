import {
  type ConnectionCounts,
  NO_CONNECTIONS,
  sumOfConnections,
} from "../../../../telemetry/core/connection-counts.ts";
import { SlidingWindow, type WindowOptions } from "../../../../telemetry/core/sliding-window.ts";
import {
  compareVersionSamples,
  isSmallBaseline,
  RECENT_ALARM_RATE,
  type RolloutTolerance,
  type RolloutVerdict,
  type TestOptions,
} from "./analysis.ts";
import { compareConnections } from "./connection-analysis.ts";
import { FairSamples } from "./fair-samples.ts";
import {
  addSamples,
  mergeSamples,
  NO_SAMPLE,
  type RequestSample,
  type Samples,
  sumSamples,
} from "./sample.ts";
import { StepTimer } from "./step-time.ts";

/** Where requests were counted: by the calling agents, or at the serving instances. The two are never mixed. */
export type CountingSide = "callers" | "served";

export const COUNTING_SIDES: readonly CountingSide[] = ["callers", "served"];

/** The old version's samples from the completed steps. Used at 100 %, when the old version receives no requests. */
export type Baseline = Readonly<Record<CountingSide, RequestSample>>;

export const NO_BASELINE: Baseline = { callers: NO_SAMPLE, served: NO_SAMPLE };

export type RolloutVersion = "fresh" | "old";

/** One instance's part of a traffic report. */
export interface InstanceSamples {
  readonly side: CountingSide;
  readonly version: RolloutVersion;
  readonly samples: Samples;
  /** Whether an instance of the new version has had its warm-up. */
  readonly isWarm?: boolean;
  readonly connections?: ConnectionCounts | undefined;
}

export interface VersionComparison extends Readonly<Record<RolloutVersion, Samples>> {
  readonly verdict: RolloutVerdict;
  /** Whether the latency is undecided because instances that are still warming up have been slow. */
  readonly isWarmingUp: boolean;
}

export interface ComparisonOptions extends RolloutTolerance {
  /** If set, replaces the old version's samples of the current step. */
  readonly baseline: Baseline | undefined;
  /** If true, each frequent operation must also pass individually. */
  readonly needsEach: boolean;
}

/** The sliding window for "the last minute", which covers 30 to 60 seconds. */
const LAST_MINUTE: WindowOptions<Counts> = { sliceMs: 30_000, pastSlices: 1, newSlice: noCounts };

/**
 * Prefer the callers' counts, because they include lost requests. Use the instances' counts only if they exceed the
 * callers' counts by this factor.
 */
const SERVED_LEAD = 2;

export function leadingSideOf(callersCount: number, servedCount: number): CountingSide {
  return servedCount > SERVED_LEAD * callersCount ? "served" : "callers";
}

/**
 * Subsets of the new version's requests. Only `warm` instances can fail a latency test. The `timed` requests can pass it,
 * and start anew whenever they are too slow, so that a version passes as soon as its warm-up is over.
 */
type SampleSet = RolloutVersion | "warm" | "timed";

interface SideCounts extends Record<SampleSet, Map<string, RequestSample>> {
  readonly connections: Record<RolloutVersion, ConnectionCounts>;
  /** All requests, including those that the comparison leaves out. */
  readonly requests: Record<RolloutVersion, number>;
  wasSlow: boolean;
}

type Counts = Record<CountingSide, SideCounts>;

function noCounts(): Counts {
  const side = (): SideCounts => ({
    fresh: new Map(),
    old: new Map(),
    warm: new Map(),
    timed: new Map(),
    connections: { fresh: NO_CONNECTIONS, old: NO_CONNECTIONS },
    requests: { fresh: 0, old: 0 },
    wasSlow: false,
  });
  return { callers: side(), served: side() };
}

/** The samples of one side, as the tests see them. */
interface SideSamples {
  ofStep(set: SampleSet): Samples;
  ofLastMinute(set: SampleSet): Samples;
}

export class StepTraffic {
  /** The start of the step, moved forward by the pauses of this replica. */
  sinceMs: number;
  readonly time: StepTimer;
  readonly #stepTimeMs: number;
  readonly #all = noCounts();
  /** The old version's samples from earlier steps, by operation. Includes only what this replica has counted. */
  #earlier: Readonly<Record<CountingSide, Samples>> = { callers: new Map(), served: new Map() };
  #earlierConnections: Record<CountingSide, ConnectionCounts> = {
    callers: NO_CONNECTIONS,
    served: NO_CONNECTIONS,
  };
  #fair = { callers: new FairSamples(), served: new FairSamples() };
  readonly #recent: SlidingWindow<Counts>;

  constructor(stepTimeMs: number, nowMs: number) {
    this.sinceMs = nowMs;
    this.time = new StepTimer(stepTimeMs, nowMs);
    this.#stepTimeMs = stepTimeMs;
    this.#recent = new SlidingWindow(LAST_MINUTE, nowMs);
  }

  /** Leaves out a period in which no report was read, which would otherwise pass for a time without requests. */
  skip(pausedMs: number, nowMs: number): void {
    const skippedMs = Math.min(pausedMs, nowMs - this.sinceMs);
    this.sinceMs += skippedMs;
    this.time.skip(skippedMs);
  }

  /** The number of requests that each version has had in this step. */
  get requests(): Readonly<Record<RolloutVersion, number>> {
    return this.#all[this.#leadingSide].requests;
  }

  /** Returns the request rate of both versions together during this step. */
  perSecond(nowMs: number): number {
    const { fresh, old } = this.requests;
    return (1_000 * (fresh + old)) / Math.max(1_000, nowMs - this.sinceMs);
  }

  get #leadingSide(): CountingSide {
    const { callers, served } = this.#all;
    const countOf = ({ requests }: SideCounts): number => requests.fresh + requests.old;
    return leadingSideOf(countOf(callers), countOf(served));
  }

  /** Returns empty counts with the same baseline, for a step whose requests so far cannot be compared. */
  restarted(nowMs: number): StepTraffic {
    const next = new StepTraffic(this.#stepTimeMs, nowMs);
    next.#earlier = this.#earlier;
    next.#earlierConnections = { ...this.#earlierConnections };
    next.#fair = this.#fair;
    return next;
  }

  /** Returns empty counts for the next step. The old version's requests so far are added to the baseline. */
  next(nowMs: number): StepTraffic {
    const next = this.restarted(nowMs);
    const earlier = (side: CountingSide): Samples =>
      mergeSamples(this.#earlier[side], this.#oldOf(side));
    next.#earlier = { callers: earlier("callers"), served: earlier("served") };
    for (const side of COUNTING_SIDES)
      next.#earlierConnections[side] = sumOfConnections(
        this.#earlierConnections[side],
        this.#all[side].connections.old,
      );
    return next;
  }

  add({ side, version, samples, isWarm, connections }: InstanceSamples, nowMs: number): void {
    const [all, present] = [this.#all[side], this.#recent.current(nowMs)[side]];
    const sets = [all[version], present[version]];
    if (version === "fresh") sets.push(all.timed, ...(isWarm ? [all.warm, present.warm] : []));
    for (const [key, sample] of this.#fair[side].admit(version, samples)) {
      if (version === "fresh" && sample.requests > sample.failed) this.time.answered(nowMs);
      all.requests[version] += sample.requests;
      for (const set of sets) set.set(key, addSamples(set.get(key) ?? NO_SAMPLE, sample));
    }
    for (const counts of [all.connections, present.connections])
      counts[version] = sumOfConnections(counts[version], connections);
  }

  /** Forgets the `timed` requests if they are too slow. Call it after each batch of reports. */
  reviewWarmUp({ baseline, ...tolerance }: ComparisonOptions, nowMs: number): void {
    for (const side of COUNTING_SIDES.filter((one) => this.#all[one].timed.size > 0)) {
      const { ofStep } = this.#samplesOf(side, baseline, nowMs);
      const [timed, old] = [ofStep("timed"), ofStep("old")];
      if (compareVersionSamples(timed, old, tolerance, { only: "latency" }).kind !== "fail")
        continue;
      this.#all[side].timed.clear();
      this.#all[side].wasSlow = true;
    }
  }

  compare(question: ComparisonOptions, nowMs: number): VersionComparison {
    const side = this.#leadingSide;
    const leading = this.#compare(side, question, nowMs);
    // Instances count the requests that the callers' cohorts have shown to be unfair.
    if (leading.verdict.kind === "fail" || (side === "callers" && this.#fair.callers.hasCohorts))
      return leading;
    const other = this.#compare(side === "callers" ? "served" : "callers", question, nowMs);
    return other.verdict.kind === "fail" ? other : leading;
  }

  addedTo(baseline: Baseline): Baseline {
    return {
      callers: addSamples(baseline.callers, sumSamples(this.#oldOf("callers"))),
      served: addSamples(baseline.served, sumSamples(this.#oldOf("served"))),
    };
  }

  #oldOf(side: CountingSide): Samples {
    return this.#fair[side].byOperation(this.#all[side].old);
  }

  #samplesOf(side: CountingSide, baseline: Baseline | undefined, nowMs: number): SideSamples {
    // A replica that started during the rollout has no baseline per operation, so it compares the stored totals.
    const stored = baseline?.[side];
    const counted = sumSamples(this.#earlier[side]).requests;
    const storedLead = isSmallBaseline(this.#earlier[side]) ? 1 : 2;
    const isSum = stored && storedLead * counted < stored.requests;
    const before = stored && (isSum ? new Map([["", stored]]) : this.#earlier[side]);
    const shaped = (set: SampleSet, counts: readonly Counts[]): Samples => {
      if (set === "old" && before !== undefined) return before;
      const [first = new Map(), ...later] = counts.map((one): Samples => one[side][set]);
      const fair = this.#fair[side].byOperation(later.reduce(mergeSamples, first));
      return isSum ? new Map([["", sumSamples(fair)]]) : fair;
    };
    return {
      ofStep: (set) => shaped(set, [this.#all]),
      ofLastMinute: (set) => shaped(set, this.#recent.slices(nowMs)),
    };
  }

  /** The last minute is judged separately, because a long healthy period would mask a version that breaks. */
  #compare(
    side: CountingSide,
    { baseline, needsEach, ...tolerance }: ComparisonOptions,
    nowMs: number,
  ): VersionComparison {
    const { ofStep, ofLastMinute } = this.#samplesOf(side, baseline, nowMs);
    const [fresh, old, oldLately] = [ofStep("fresh"), ofStep("old"), ofLastMinute("old")];
    const test = (samples: Samples, only: NonNullable<TestOptions["only"]>): RolloutVerdict =>
      compareVersionSamples(samples, old, tolerance, { needsEach, only });
    const testLately = (set: SampleSet, only: NonNullable<TestOptions["only"]>): RolloutVerdict =>
      compareVersionSamples(ofLastMinute(set), oldLately, tolerance, {
        falseAlarm: RECENT_ALARM_RATE,
        only,
      });
    const [errors, warm] = [test(fresh, "errors"), test(ofStep("warm"), "latency")];
    const files = this.#fair[side].judgeBuildFiles();
    const failure = [
      testLately("fresh", "errors"),
      errors,
      files,
      testLately("warm", "latency"),
      warm,
      this.#connectionFailure(side, baseline !== undefined, tolerance, nowMs),
    ].find((one) => one?.kind === "fail");
    if (failure !== undefined) return { fresh, old, verdict: failure, isWarmingUp: false };
    const timed = warm.kind === "pass" ? warm : test(ofStep("timed"), "latency");
    const latency = timed.kind === "fail" ? warm : timed;
    const verdict = files ?? (errors.kind === "pass" ? latency : errors);
    return { fresh, old, verdict, isWarmingUp: latency.kind !== "pass" && this.#all[side].wasSlow };
  }

  #connectionFailure(
    side: CountingSide,
    usesBaseline: boolean,
    tolerance: RolloutTolerance,
    nowMs: number,
  ): RolloutVerdict | undefined {
    const { fresh, old } = this.#all[side].connections;
    const before = usesBaseline ? this.#earlierConnections[side] : undefined;
    const recent = (version: RolloutVersion): ConnectionCounts =>
      this.#recent
        .slices(nowMs)
        .reduce(
          (sum, counts) => sumOfConnections(sum, counts[side].connections[version]),
          NO_CONNECTIONS,
        );
    return (
      compareConnections(fresh, before ?? old, tolerance) ??
      compareConnections(recent("fresh"), before ?? recent("old"), tolerance, RECENT_ALARM_RATE)
    );
  }
}
