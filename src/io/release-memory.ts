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
