import { median } from "./median.ts";
import type { BenchResult } from "./result.ts";

export interface CombinedResult extends BenchResult {
  /** The lowest and highest value of each figure. It is empty after a single run. */
  readonly ranges: Readonly<Record<string, readonly [number, number]>>;
}

/** Combines runs, each with new processes, into the median and range of every figure. */
export function combineRuns(runs: readonly BenchResult[]): CombinedResult {
  const ranges: Record<string, [number, number]> = {};
  const mediansOf = (part: keyof BenchResult): BenchResult["figures"] => {
    const medians: Record<string, number | null> = {};
    for (const key of Object.keys(runs[0]?.[part] ?? {})) {
      const values = runs.flatMap((run) => run[part][key] ?? []);
      medians[key] = values.length === 0 ? null : median(values);
      if (values.length > 1) ranges[key] = [Math.min(...values), Math.max(...values)];
    }
    return medians;
  };
  return { figures: mediansOf("figures"), peers: mediansOf("peers"), ranges };
}
