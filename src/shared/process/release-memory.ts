import { PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, type HeapSpaceInfo } from "node:v8";
import type { AdmissionQueues } from "../listener/admission.ts";
import { collectAllGarbage, setHeapGrowth } from "./v8-flags.ts";

interface HeapLimits {
  /** The total size of V8's young generation, which consists of two semi-spaces. */
  readonly youngBytes: number;
  /** How far the old generation grows between two full collections. */
  readonly growthPercent: number;
}

/** The limits under light traffic. The young generation keeps its size, because its collections are rare anyway. */
const QUIET: HeapLimits = { youngBytes: 0, growthPercent: 30 };

/** A proxy that allocates this much in one second, which takes some thousand requests, counts as busy for a while. */
const BUSY = { bytes: 24 * 2 ** 20, forMs: 30_000 };

/** In a busy proxy, an old generation below this size may double, because each full collection delays requests. */
const SMALL_HEAP_BYTES = 48 * 2 ** 20;

/** The limits of a busy proxy. A smaller young generation costs 25 % more CPU, as open requests survive two collections. */
const USUAL: HeapLimits = { youngBytes: 8 * 2 ** 20, growthPercent: 30 };

/**
 * The limits while HTTP/2 requests are queued. With the usual limits, full collections would take a quarter of the CPU
 * time. Other queues keep the usual limits, because a larger heap would cost much memory for little throughput.
 */
const WITH_BACKLOG: HeapLimits = { youngBytes: 32 * 2 ** 20, growthPercent: 100 };

/** A replica's young generation has this size after start-up. Rarer collections would also keep more unused buffers. */
const REPLICA: HeapLimits = { youngBytes: 32 * 2 ** 20, growthPercent: 50 };

/** Frees the memory that only startup needed, which V8 would retain in a mostly idle process. Takes about 60 ms. */
export function releaseStartMemory(): void {
  collectAllGarbage();
}

/**
 * Limits a proxy's heap, which a burst of short connections would otherwise grow by 150 MB. V8 reads
 * `--max-semi-space-size` only at startup, so the growth factor is adjusted after each collection instead.
 */
export function limitHeapGrowth(admission: AdmissionQueues): void {
  let [second, allocatedBytes, busyUntilMs] = [0, 0, 0];
  followLimits((youngBytes, oldBytes, collections) => {
    const nowMs = performance.now();
    if (Math.floor(nowMs / 1_000) !== second)
      [second, allocatedBytes] = [Math.floor(nowMs / 1_000), 0];
    allocatedBytes += (collections * youngBytes) / 2;
    if (allocatedBytes >= BUSY.bytes || admission.isOverloaded) busyUntilMs = nowMs + BUSY.forMs;
    if (admission.hadStreamBacklog) return WITH_BACKLOG;
    if (nowMs >= busyUntilMs) return QUIET;
    return oldBytes < SMALL_HEAP_BYTES ? { ...USUAL, growthPercent: 100 } : USUAL;
  });
}

/** Limits a replica's heap, which V8 would let grow to several times its live data. */
export function limitReplicaHeap(): void {
  followLimits(() => REPLICA);
}

/** @param limits gets the sizes of both generations, and the number of collections since its last call */
function followLimits(
  limits: (youngBytes: number, oldBytes: number, collections: number) => HeapLimits,
): void {
  const update = (collections: number): void => {
    const spaces = getHeapSpaceStatistics();
    const [young, old] = ["new_space", "old_space"].map((name) =>
      spaces.find(({ space_name }) => space_name === name),
    );
    const youngBytes = young === undefined ? 0 : youngCapacity(young);
    applyLimits(limits(youngBytes, old?.space_size ?? 0, collections), youngBytes);
  };
  update(0);
  new PerformanceObserver((list) => update(list.getEntries().length)).observe({ type: "gc" });
}

/** After a full collection, V8 may release the idle semi-space. The size alone would then allow one doubling too many. */
function youngCapacity(space: HeapSpaceInfo): number {
  const semiSpaceMib = Math.round((space.space_used_size + space.space_available_size) / 2 ** 20);
  return Math.max(space.space_size, 2 * semiSpaceMib * 2 ** 20);
}

function applyLimits(limits: HeapLimits, youngBytes: number): void {
  setHeapGrowth({ mayYoungGrow: youngBytes < limits.youngBytes, oldPercent: limits.growthPercent });
}
