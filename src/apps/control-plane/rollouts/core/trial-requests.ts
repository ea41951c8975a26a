import {
  compareVersionSamples,
  isSmallBaseline,
  type RolloutTolerance,
  type RolloutVerdict,
} from "./analysis.ts";
import { FairSamples } from "./fair-samples.ts";
import {
  addSamples,
  countSuccesses,
  exceedsErrorRate,
  mergeSamples,
  mostlyFails,
  NO_SAMPLE,
  type RequestSample,
  type Samples,
  sumSamples,
} from "./sample.ts";
import { type CountingSide, leadingSideOf } from "./step-traffic.ts";

/** The yardstick covers between this many requests and twice as many, however long a quiet service takes for them. */
const YARDSTICK_REQUESTS = 2_000;

/** The requests of one instance that arrived after a rollout's verdict. */
export class TrialRequests {
  readonly #fair = { callers: new FairSamples(), served: new FairSamples() };
  #samples: Record<CountingSide, Samples> = { callers: new Map(), served: new Map() };

  get total(): RequestSample {
    return sumOf([this]).sample;
  }

  add(side: CountingSide, samples: Samples): void {
    const admitted = new Map(this.#fair[side].admit("fresh", samples));
    this.#samples[side] = mergeSamples(this.#samples[side], admitted);
  }

  clear(): void {
    this.#samples = { callers: new Map(), served: new Map() };
  }

  countedBy(side: CountingSide): RequestSample {
    return sumSamples(this.#fair[side].byOperation(this.#samples[side]));
  }
}

/** The latest requests of the instances that have passed. They outlive those instances, which a deploy may stop first. */
export class Yardstick {
  readonly #sides: Record<CountingSide, [earlier: RequestSample, latest: RequestSample]> = {
    callers: [NO_SAMPLE, NO_SAMPLE],
    served: [NO_SAMPLE, NO_SAMPLE],
  };

  add(side: CountingSide, sample: RequestSample): void {
    const [earlier, latest] = this.#sides[side];
    this.#sides[side] =
      latest.requests < YARDSTICK_REQUESTS
        ? [earlier, addSamples(latest, sample)]
        : [latest, sample];
  }

  /** Runs a rollout's tests on the totals. Without a yardstick, the tolerated error rate counts from zero. */
  compare(
    trials: readonly TrialRequests[],
    tolerance: RolloutTolerance,
  ): RolloutVerdict | { readonly kind: "slow" } {
    const { side, sample } = sumOf(trials);
    if (sample.requests === 0) return { kind: "undecided" };
    if (mostlyFails(sample)) {
      const why = `${sample.failed} of ${sample.requests} requests failed`;
      return { kind: "fail", operation: "", why };
    }
    const fresh = new Map([["", sample]]);
    const old = new Map([["", addSamples(...this.#sides[side])]]);
    if (isSmallBaseline(old)) {
      const isMostlyRefused = 2 * countSuccesses(sample) < sample.requests;
      const works = !isMostlyRefused && !exceedsErrorRate(sample, tolerance.errorIncrease);
      return { kind: works && !isSmallBaseline(fresh) ? "pass" : "undecided" };
    }
    const errors = compareVersionSamples(fresh, old, tolerance, { only: "errors" });
    if (errors.kind !== "pass") return errors;
    const latency = compareVersionSamples(fresh, old, tolerance, { only: "latency" });
    return latency.kind === "fail" ? { kind: "slow" } : latency;
  }
}

function sumOf(trials: readonly TrialRequests[]): { side: CountingSide; sample: RequestSample } {
  const by = (side: CountingSide): RequestSample =>
    trials.reduce((sum, one) => addSamples(sum, one.countedBy(side)), NO_SAMPLE);
  const samples = { callers: by("callers"), served: by("served") };
  const side = leadingSideOf(samples.callers.requests, samples.served.requests);
  return { side, sample: samples[side] };
}
