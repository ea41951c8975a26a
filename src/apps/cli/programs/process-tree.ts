import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";

/** A variable with a unique value, inherited by everything that a command starts: finds processes that left its session. */
export const COMMAND_MARK = "WEIR_COMMAND";

/** `sigignore` in /proc/PID/stat, counted from the state. */
const IGNORED_FIELD = 30;

/** A login shell has a dash in front. */
const SHELL = /^-?(a|ba|da|k|z)?sh$/;

/** One process, with what is needed to find its parent and its children. */
export interface Process {
  readonly pid: number;
  readonly parent: number;
  /** The id of its session, or of its process group where `ps` does not show sessions. */
  readonly session: number;
  readonly isMarked: boolean;
  readonly isShell: boolean;
  /** The signals that it ignores; the lowest bit is signal 1. */
  readonly ignored: bigint;
}

/**
 * A command and all its descendants, even if the processes in between have ended: found by session, mark and parent.
 * Synchronous, so that it also works in an exit handler.
 *
 * @param command process id of the command, which leads its session unless it shares the agent's terminal.
 * @param isRunning whether that id is still the command's.
 */
export function processesOf(command: number, mark: string, isRunning: boolean): Process[] {
  const all = process.platform === "linux" ? linuxProcesses(mark) : listedProcesses();
  const belongs = ({ pid, session, isMarked }: Process): boolean =>
    session === command || isMarked || (isRunning && pid === command);
  const found = new Set(all.filter(belongs).map(({ pid }) => pid));
  for (let size = -1; size !== found.size; ) {
    size = found.size;
    for (const { pid, parent } of all) if (found.has(parent)) found.add(pid);
  }
  return all.filter(({ pid }) => found.has(pid));
}

/** The processes whose parent is not among them, or has ended. */
export function topsOf(processes: readonly Process[]): Process[] {
  const pids = new Set(processes.map(({ pid }) => pid));
  return processes.filter(({ parent }) => !pids.has(parent));
}

/** Shells do not forward signals, unless their script does. */
export function childrenOfShells(processes: readonly Process[]): Process[] {
  const shells = new Set(processes.filter(({ isShell }) => isShell).map(({ pid }) => pid));
  return processes.filter(({ parent }) => shells.has(parent));
}

/** Reads /proc, because small images have no `ps`. Source: proc_pid_stat(5). */
function linuxProcesses(mark: string): Process[] {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    const stat = readOrEmpty(`/proc/${pid}/stat`);
    // The process name in front may contain anything, including brackets.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const [state, parent, , session] = fields;
    if (stat === "" || state === "Z") return [];
    const isMarked = readOrEmpty(`/proc/${pid}/environ`).includes(`${COMMAND_MARK}=${mark}\0`);
    const [program = ""] = readOrEmpty(`/proc/${pid}/cmdline`).split("\0");
    const ids = { pid: Number(pid), parent: Number(parent), session: Number(session) };
    const ignored = BigInt(fields[IGNORED_FIELD] ?? 0);
    return [{ ...ids, isMarked, isShell: SHELL.test(basename(program)), ignored }];
  });
}

/** @returns an empty text when the process has ended or belongs to another user. */
function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

/** All processes, from `ps`, for every other Unix. */
export function listedProcesses(): Process[] {
  const lines = execFileSync("ps", ["-A", "-o", "pid=,ppid=,pgid=,stat=,args="], {
    encoding: "utf8",
    maxBuffer: Number.POSITIVE_INFINITY,
  });
  return lines.split("\n").flatMap((line) => {
    const [pid, parent, session, state, program = ""] = line.trim().split(/\s+/);
    if (state === undefined || state.startsWith("Z")) return [];
    const ids = { pid: Number(pid), parent: Number(parent), session: Number(session) };
    return [{ ...ids, isMarked: false, isShell: SHELL.test(basename(program)), ignored: 0n }];
  });
}
