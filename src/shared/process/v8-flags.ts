/**
 * The only module that sets V8 flags. Node warns against changing them at run time, but `weir` does not control its own
 * command line. docs/internals/dependencies.md lists what each flag gains.
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Whether this is the major version with which the test suite runs the flags and the private interfaces. */
export function isTestedNode(): boolean {
  return process.versions.node.startsWith("26.");
}

/** Other versions of Node keep V8's defaults, which cost only memory and CPU time. */
function tune(flags: string): void {
  if (isTestedNode()) setFlagsFromString(flags);
}

/** Sets the flags of all long-running programs. Call it before loading the program's code. */
export function setStartFlags(): void {
  // Finished compiler jobs would queue up to be freed on a background thread, and glibc keeps that peak of memory.
  tune("--no-maglev-destroy-on-background");
  // Short calls share their code with long-lived streams, so V8 would allocate them directly in the old generation.
  tune("--no-allocation-site-pretenuring");
}

export interface HeapGrowth {
  readonly mayYoungGrow: boolean;
  /** How far the old generation grows between two full collections; 0 lets V8 decide. */
  readonly oldPercent: number;
}

let heapFlags = "";

export function setHeapGrowth({ mayYoungGrow, oldPercent }: HeapGrowth): void {
  const flags = `--semi-space-growth-factor=${mayYoungGrow ? 2 : 1} --heap-growing-percent=${oldPercent}`;
  if (flags !== heapFlags) tune(flags);
  heapFlags = flags;
}

/** @param flavor `regular` takes a fraction of the time, but keeps caches and compiled code */
export function collectAllGarbage(flavor: "last-resort" | "regular" = "last-resort"): void {
  tune("--expose-gc");
  const collect: ((options: object) => void) | undefined = runInNewContext("globalThis.gc");
  collect?.({ type: "major", execution: "sync", flavor });
}

let hasLinearRegExp = false;

/** Enables the `l` flag of `RegExp` on every version of Node, because a backtracking engine is no safe fallback. */
export function enableLinearRegExp(): void {
  if (!hasLinearRegExp) setFlagsFromString("--enable-experimental-regexp-engine");
  hasLinearRegExp = true;
}
