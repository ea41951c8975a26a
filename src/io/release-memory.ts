import { PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { Admission } from "./listener/admission.ts";

interface HeapLimits {
  /** Both halves of the young generation together. */
  readonly youngBytes: number;
  /** How far the old generation grows between two full collections. */
  readonly growthPercent: number;
}

/** With a smaller young generation, requests in flight survive two collections, which costs a quarter more CPU time. */
const USUAL: HeapLimits = { youngBytes: 8 * 2 ** 20, growthPercent: 30 };

/**
 * With the usual limits, queued HTTP/2 requests would cause full collections that take a quarter of the CPU time.
 * Other backlogs keep the usual limits, because a larger heap costs them much memory for little throughput.
 */
const WITH_BACKLOG: HeapLimits = { youngBytes: 32 * 2 ** 20, growthPercent: 100 };

/**
 * Frees memory that only the program's start needed, about half of its heap. V8 would keep it while the
 * program has little to do. Takes some 60 ms.
 */
export function releaseStartMemory(): void {
  setFlagsFromString("--expose-gc");
  const collect: (options: object) => void = runInNewContext("gc");
  collect({ type: "major", execution: "sync", flavor: "last-resort" });
}

/**
 * For a process whose work comes in rare bursts. After one, V8 would keep a young generation of up to 130 MB, and let the old
 * one grow to four times what it holds. Call it before the program's code is loaded.
 */
export function keepHeapSmall(): void {
  setFlagsFromString(growthFlags(USUAL, Number.POSITIVE_INFINITY));
}

/**
 * For a proxy. Under a burst of short connections, V8 would grow its heap by 150 MB. It reads `--max-semi-space-size` only
 * at the start of the process, but the factor of growth each time.
 */
export function limitHeapGrowth(admission: Admission): void {
  let flags = "";
  const update = (): void => {
    const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
    const wanted = growthFlags(
      admission.hadStreamBacklog ? WITH_BACKLOG : USUAL,
      young?.space_size ?? 0,
    );
    if (wanted !== flags) setFlagsFromString(wanted);
    flags = wanted;
  };
  update();
  new PerformanceObserver(update).observe({ type: "gc" });
}

function growthFlags(limits: HeapLimits, youngBytes: number): string {
  const factor = youngBytes >= limits.youngBytes ? 1 : 2;
  return `--semi-space-growth-factor=${factor} --heap-growing-percent=${limits.growthPercent}`;
}
