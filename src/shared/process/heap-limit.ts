import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { readOrEmpty } from "../files/text-file.ts";

const MIB = 2 ** 20;

/** V8 reserves two semi-spaces for the young generation, and a third space of that size for large objects. */
const SEMI_SPACES = 3;

/** Node does not report the young generation's default size. It is estimated as this share of the heap, up to a maximum. */
const YOUNG_SHARE = 0.1;
const MAX_YOUNG_BYTES = 192 * MIB;

export interface MemoryFacts {
  /** V8's `heap_size_limit`, which includes the young generation. */
  readonly reservedBytes: number;
  /** `NODE_OPTIONS`, followed by Node's command-line flags. */
  readonly nodeFlags: string;
  readonly machineBytes: number;
  /**
   * The lower of the control group's `memory.max` and `memory.high`, above which the kernel stalls the process. Without a
   * limit, the value is 0 or more than `machineBytes`.
   */
  readonly containerBytes: number;
  /** The resident memory outside the heap, such as buffers and thread stacks. */
  readonly otherBytes: number;
}

export interface HeapLimit {
  /** The heap size at which the process runs out of memory. */
  readonly heapLimitBytes: number;
  /** The container's memory limit if that limit is reached before V8's; otherwise 0. */
  readonly containerLimitBytes: number;
}

export function readHeapLimit(): HeapLimit {
  const heap = getHeapStatistics();
  return heapLimit({
    reservedBytes: heap.heap_size_limit,
    // biome-ignore lint/style/noProcessEnv: Node's own options apply to the whole process.
    nodeFlags: [process.env["NODE_OPTIONS"], ...process.execArgv].join(" "),
    machineBytes: totalmem(),
    containerBytes: process.constrainedMemory(),
    otherBytes: Math.max(0, anonymousBytes() - heap.total_physical_size),
  });
}

/** The resident memory without mapped files, such as Node's executable, whose pages the kernel can reclaim. */
function anonymousBytes(): number {
  // Only Linux has this file, and opening it fails when no descriptor is left.
  const status = readOrEmpty("/proc/self/status");
  return Number(/^RssAnon:\s*(\d+)/m.exec(status)?.[1] ?? 0) * 1_024;
}

/** A process ends when V8's old generation is full, or when the whole process exceeds its container's limit. */
export function heapLimit(facts: MemoryFacts): HeapLimit {
  const { containerBytes, otherBytes } = facts;
  const oldBytes = Math.floor(oldGenerationBytes(facts));
  // At least 1, because a limit of 0 means that the limit is unknown.
  const roomBytes = Math.max(1, containerBytes - otherBytes);
  return containerBytes > 0 && roomBytes < oldBytes
    ? { heapLimitBytes: roomBytes, containerLimitBytes: containerBytes }
    : { heapLimitBytes: oldBytes, containerLimitBytes: 0 };
}

function oldGenerationBytes({
  reservedBytes,
  nodeFlags,
  machineBytes,
  containerBytes,
}: MemoryFacts): number {
  const percent = flagValue(nodeFlags, "max-old-space-size-percentage");
  if (percent > 0) return (Math.min(machineBytes, containerBytes || machineBytes) * percent) / 100;
  const oldMib = flagValue(nodeFlags, "max-old-space-size");
  if (oldMib > 0) return oldMib * MIB;
  const youngBytes = SEMI_SPACES * flagValue(nodeFlags, "max-semi-space-size") * MIB;
  return reservedBytes - (youngBytes || Math.min(reservedBytes * YOUNG_SHARE, MAX_YOUNG_BYTES));
}

/** Returns the last value of a numeric flag, or 0. Node accepts underscores in place of hyphens. */
function flagValue(flags: string, name: string): number {
  const matches = flags.replaceAll("_", "-").matchAll(new RegExp(`--${name}[= ]"?([\\d.]+)`, "g"));
  return Number([...matches].at(-1)?.[1] ?? 0);
}
