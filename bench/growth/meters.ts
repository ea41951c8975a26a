/** Reads what running processes use (Linux). */
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { allThreadsMs, residentBytes } from "../processes.ts";

export interface Metered {
  readonly pid: number;
  /** Present if the process has preloaded lag-on-signal.ts. Returns its latest output. */
  readonly lagOutput?: () => string;
}

export interface Usage {
  readonly cpuMs: number;
  /** The bytes that were written to a disk, in whole pages. */
  readonly writtenBytes: number;
  readonly memoryBytes: number;
}

const REST = { pauseMs: 2, maxPauses: 100 };

/** The sums since the processes started, and the resident memory of the largest. */
export function usageOf(processes: readonly Metered[]): Usage {
  const sum = (read: (pid: number) => number): number =>
    processes.reduce((total, { pid }) => total + read(pid), 0);
  return {
    cpuMs: sum(allThreadsMs),
    writtenBytes: sum(writtenBytes),
    memoryBytes: Math.max(...processes.map(({ pid }) => residentBytes(pid))),
  };
}

function writtenBytes(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

/** Waits until the processes sleep, because they may work on after a response, and the kernel updates their CPU time only then. */
export async function rest(processes: readonly Metered[]): Promise<void> {
  const isRunning = ({ pid }: Metered): boolean =>
    /\) [RD] /.test(readFileSync(`/proc/${pid}/task/${pid}/stat`, "utf8"));
  for (let pauses = 0; pauses < REST.maxPauses; pauses++) {
    await delay(REST.pauseMs);
    if (!processes.some(isRunning)) return;
  }
}

/** The most CPU time that one turn of an event loop has taken since the former call, or `null` if no process samples it. */
export async function longestStallMs(processes: readonly Metered[]): Promise<number | null> {
  const stalls = await Promise.all(
    processes.flatMap(({ pid, lagOutput }) => (lagOutput ? [askForStall(pid, lagOutput)] : [])),
  );
  return stalls.length === 0 ? null : Math.max(...stalls);
}

async function askForStall(pid: number, output: () => string): Promise<number> {
  const last = (): RegExpExecArray | undefined =>
    [...output().matchAll(/^lag \S+ \S+ (\S+)\n/gm)].at(-1);
  const before = last();
  process.kill(pid, "SIGUSR2");
  const line = await waitUntil("the process reports its stalls", () => {
    const now = last();
    return (now?.index !== before?.index || now?.[0] !== before?.[0]) && now;
  });
  return Number(line[1]);
}
