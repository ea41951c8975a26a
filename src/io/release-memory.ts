import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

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
  setFlagsFromString("--semi-space-growth-factor=1");
  setFlagsFromString("--heap-growing-percent=30");
}
