import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";

const SOURCE = new URL("../../../src/shared/", import.meta.url);

/** Grows by the given MiB, and idles until V8 has run a full collection of its own accord. */
const PROGRAM = `
  import { constants, PerformanceObserver } from "node:perf_hooks";
  import { limitHeapGrowth } from "${SOURCE}process/release-memory.ts";
  let residentBytes = 100 * 2 ** 20;
  process.memoryUsage.rss = () => residentBytes;
  let nowMs = 0;
  performance.now = () => (nowMs += 1_000);
  limitHeapGrowth({ isOverloaded: process.argv[2] === "busy" });
  residentBytes += process.argv[1] * 2 ** 20;
  // V8 schedules an idle collection after the heap has grown by 10 MB.
  globalThis.kept = new Array(2 ** 21).fill(0);
  gc();
  setInterval(() => undefined, 1_000);
  new PerformanceObserver((list) => {
    if (list.getEntries().some(({ detail }) => detail.flags & constants.NODE_PERFORMANCE_GC_FLAGS_ALL_EXTERNAL_MEMORY)) process.exit();
  }).observe({ type: "gc" });
`;

async function shrinksWhenIdle(growthMib: number, state: string) {
  // In the memory saver mode, V8 does not wait for a low allocation rate.
  const flags = ["--input-type=module", "--expose-gc", "--trace-gc", "--memory-saver-mode"];
  const args = [...flags, "-e", PROGRAM, `${growthMib}`, state];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  const collections = stdout.match(/Mark-Compact .*/g) ?? [];
  return collections.at(-1)?.includes("(reduce)");
}

test("an idle proxy shrinks its heap, which discards optimised code, only if it has much memory to release", async () => {
  const [quiet, busy] = await Promise.all(
    ["quiet", "busy"].map((state) =>
      Promise.all([10, 30, 50].map((mib) => shrinksWhenIdle(mib, state))),
    ),
  );
  expect({ quiet, busy }).toEqual({ quiet: [false, true, true], busy: [false, false, true] });
});
