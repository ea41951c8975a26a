import {
  judge,
  NO_SAMPLE,
  RECENT_FALSE_ALARM,
  type Sample,
  sumOf,
  type Tolerance,
  type Verdict,
} from "./analysis.ts";

/** Where requests were counted: by the agents that sent them, or beside the instances. The two are never mixed. */
export type Side = "callers" | "served";

const SIDES: readonly Side[] = ["callers", "served"];

/** The old version's requests during the steps that have passed. At 100 % it gets none to compare with. */
export type Baseline = Readonly<Record<Side, Sample>>;

export const NO_BASELINE: Baseline = { callers: NO_SAMPLE, served: NO_SAMPLE };

export interface Comparison {
  readonly verdict: Verdict;
  readonly fresh: Sample;
  readonly old: Sample;
}

/** "The last minute" is one to two of these. */
const WINDOW_MS = 30_000;

/** Callers also see what never arrives, so their counts decide, unless most requests come from others. */
const SERVED_LEAD = 2;

type Versions = Record<"fresh" | "old", Sample>;
type Counts = Record<Side, Versions>;

function noCounts(): Counts {
  const none = (): Versions => ({ fresh: NO_SAMPLE, old: NO_SAMPLE });
  return { callers: none(), served: none() };
}

/** What both versions were asked during one step of a rollout. */
export class StepTraffic {
  readonly sinceMs: number;
  readonly #all = noCounts();
  #former = noCounts();
  #present = noCounts();
  #windowAtMs: number;

  constructor(nowMs: number) {
    this.sinceMs = nowMs;
    this.#windowAtMs = nowMs;
  }

  add(side: Side, isNew: boolean, sample: Sample, nowMs: number): void {
    if (nowMs - this.#windowAtMs >= WINDOW_MS) {
      [this.#former, this.#present] = [this.#present, noCounts()];
      this.#windowAtMs = nowMs;
    }
    const version = isNew ? "fresh" : "old";
    for (const { [side]: versions } of [this.#all, this.#present])
      versions[version] = sumOf(versions[version], sample);
  }

  /** @param baseline in place of the old version's present requests */
  compare(tolerance: Tolerance, baseline: Baseline | undefined): Comparison {
    const [callers, served] = SIDES.map((side) =>
      this.#compare(side, tolerance, baseline?.[side]),
    ) as [Comparison, Comparison];
    const failed = [callers, served].find(({ verdict }) => verdict.kind === "fail");
    const countOf = ({ fresh, old }: Versions): number => fresh.requests + old.requests;
    const isServed = countOf(this.#all.served) > SERVED_LEAD * countOf(this.#all.callers);
    return failed ?? (isServed ? served : callers);
  }

  addedTo(baseline: Baseline): Baseline {
    const { callers, served } = this.#all;
    return {
      callers: sumOf(baseline.callers, callers.old),
      served: sumOf(baseline.served, served.old),
    };
  }

  /** The last minute is judged apart, because a long good time would hide a version that breaks. */
  #compare(side: Side, tolerance: Tolerance, baseline: Sample | undefined): Comparison {
    const { fresh, old: present } = this.#all[side];
    const old = baseline ?? present;
    const recent = (version: keyof Versions): Sample =>
      sumOf(this.#former[side][version], this.#present[side][version]);
    const lately = judge(recent("fresh"), baseline ?? recent("old"), tolerance, RECENT_FALSE_ALARM);
    return { fresh, old, verdict: lately.kind === "fail" ? lately : judge(fresh, old, tolerance) };
  }
}
