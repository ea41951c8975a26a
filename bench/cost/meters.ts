/** Counts the instructions, system calls and allocations of a running Node process. */
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { pathOf } from "../processes.ts";
import type { Launch, RunningProxy } from "../proxy/subject.ts";

type Work = () => Promise<void>;

/** Code that runs rarely is still being optimised long after the warm-up. */
const WITHOUT_COMPILER = [
  "--toggle-collect=v8::internal::Compiler::CompileOptimized(*",
  "--collect-atstart=yes",
];

const STEADY_V8 = [
  // Valgrind runs one thread at a time, so V8's helper threads would finish their work at arbitrary moments.
  "--single-threaded",
  // V8 would take the slow process for idle and shrink its heap. This is the size that a busy agent reaches.
  "--no-memory-reducer",
  "--min-semi-space-size=4",
  "--max-semi-space-size=4",
];

/** @throws Error that names the package to install. */
export function requireMeters(): void {
  for (const tool of ["valgrind", "strace"]) {
    if (spawnSync(tool, ["--version"]).status !== 0)
      throw new Error(`${tool} is not installed; try: apt-get install ${tool}`);
  }
}

/** Instrumentation is off until `instrument`, which makes the start and the warm-up several times faster. */
export function underCallgrind(directory: string): Launch {
  const output = `--callgrind-out-file=${join(directory, "callgrind.%p")}`;
  return {
    launcher: ["valgrind", "--tool=callgrind", "--instr-atstart=no", ...WITHOUT_COMPILER, output],
    nodeFlags: STEADY_V8,
  };
}

export const WITH_ALLOCATION_REPORTS: Launch = {
  nodeFlags: ["--import", pathOf("cost/allocation-on-signal.ts")],
};

async function tellCallgrind(pid: number, ...command: string[]): Promise<void> {
  await promisify(execFile)("vgdb", [`--pid=${pid}`, ...command]);
}

export function instrument(pid: number): Promise<void> {
  return tellCallgrind(pid, "instrumentation", "on");
}

/** @returns the user-space instructions of all threads during `work`. */
export async function instructions(pid: number, directory: string, work: Work): Promise<number> {
  await tellCallgrind(pid, "zero");
  await work();
  await tellCallgrind(pid, "dump");
  const name = readdirSync(directory).find((file) => file.startsWith(`callgrind.${pid}.`));
  if (name === undefined) throw new Error("callgrind wrote no dump");
  const dump = readFileSync(join(directory, name), "latin1");
  rmSync(join(directory, name));
  return numberIn(dump, /^totals: (\d+)/m);
}

/** @returns the system calls of all threads during `work`. */
export async function systemCalls(pid: number, work: Work): Promise<number> {
  const strace = spawn("strace", ["-f", "-c", "-U", "calls", "-p", String(pid)]);
  const closed = once(strace, "close");
  let output = "";
  strace.stderr.setEncoding("utf8").on("data", (text: string) => {
    output += text;
  });
  try {
    // The first line says that strace has attached, or why it could not.
    await waitUntil("strace has started", () => output.includes("\n"));
    await work();
  } finally {
    strace.kill("SIGINT");
    await closed;
  }
  return numberIn(output, /(\d+) total/);
}

/** Call it once for a process. @returns the bytes that were allocated in V8's heap during `work`. */
export async function allocatedBytes(proxy: RunningProxy, work: Work): Promise<number> {
  const report = async (number: number): Promise<number> => {
    const line = new RegExp(`allocation ${number}: (\\d+) bytes`);
    const output = (): string => proxy.output?.() ?? "";
    process.kill(proxy.pid, "SIGUSR2");
    await waitUntil("allocations are reported", () => line.test(output()));
    return numberIn(output(), line);
  };
  await report(1);
  await work();
  return report(2);
}

function numberIn(output: string, pattern: RegExp): number {
  const match = pattern.exec(output);
  if (match === null) throw new Error(`expected ${pattern} in:\n${output.slice(-1_000)}`);
  return Number(match[1]);
}
