/** Preloaded into a process. On SIGUSR2, it prints the bytes that were allocated in V8's heap since the previous signal. */
import { GCProfiler, getHeapStatistics } from "node:v8";

const profiler = new GCProfiler();
let usedBefore = 0;
let reports = 0;

profiler.start();
process.on("SIGUSR2", () => {
  let allocated = getHeapStatistics().used_heap_size - usedBefore;
  for (const { beforeGC, afterGC } of profiler.stop().statistics)
    allocated += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  process.stderr.write(`allocation ${++reports}: ${allocated} bytes\n`);
  profiler.start();
  usedBefore = getHeapStatistics().used_heap_size;
});
