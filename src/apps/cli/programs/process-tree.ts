import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { basename } from "node:path";
import { readOrEmpty } from "../../../shared/files/text-file.ts";

/**
 * All descendants of a command inherit this environment variable. Its unique value identifies those descendants that
 * have left the command's session.
 */
export const COMMAND_ID_VARIABLE = "WEIR_COMMAND";

/** The index of `sigignore` in /proc/PID/stat, counted from the state field. */
const IGNORED_FIELD = 30;

/** Matches shell program names. Login shells have a leading dash. */
const SHELL = /^-?(a|ba|da|k|z)?sh$/;

export interface ProcessInfo {
  readonly pid: number;
  readonly parent: number;
  /** The session id, or the process group id on systems where `ps` does not show sessions. */
  readonly session: number;
  readonly isMarked: boolean;
  readonly isShell: boolean;
  /** A bit mask of the ignored signals; the lowest bit is signal 1. */
  readonly ignored: bigint;
}

/**
 * Finds a command and all its descendants, including orphans, by session id, marker variable or parent process.
 * Synchronous, so that it also works in an exit handler.
 * @param command the command's process id, which is also its session id unless it shares the agent's terminal
 * @param isRunning whether the command is still running under that process id
 */
export function findProcessTree(command: number, mark: string, isRunning: boolean): ProcessInfo[] {
  const all = process.platform === "linux" ? linuxProcesses(mark) : listProcessesWithPs();
  const belongs = ({ pid, session, isMarked }: ProcessInfo): boolean =>
    session === command || isMarked || (isRunning && pid === command);
  const found = new Set(all.filter(belongs).map(({ pid }) => pid));
  for (let size = -1; size !== found.size;) {
    size = found.size;
    for (const { pid, parent } of all) if (found.has(parent)) found.add(pid);
  }
  return all.filter(({ pid }) => found.has(pid));
}

export function rootProcesses(processes: readonly ProcessInfo[]): ProcessInfo[] {
  const pids = new Set(processes.map(({ pid }) => pid));
  return processes.filter(({ parent }) => !pids.has(parent));
}

/** Returns the children of shells, which need their own signal because shells do not forward signals by default. */
export function childrenOfShells(processes: readonly ProcessInfo[]): ProcessInfo[] {
  const shells = new Set(processes.filter(({ isShell }) => isShell).map(({ pid }) => pid));
  return processes.filter(({ parent }) => shells.has(parent));
}

/** Reads /proc, because small images have no `ps`. Source: proc_pid_stat(5). */
function linuxProcesses(mark: string): ProcessInfo[] {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    const stat = readOrEmpty(`/proc/${pid}/stat`);
    // Skip the process name, which may contain any character, including parentheses.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const [state, parent, , session] = fields;
    if (stat === "" || state === "Z") return [];
    const isMarked = readOrEmpty(`/proc/${pid}/environ`).includes(
      `${COMMAND_ID_VARIABLE}=${mark}\0`,
    );
    const [program = ""] = readOrEmpty(`/proc/${pid}/cmdline`).split("\0");
    const ids = { pid: Number(pid), parent: Number(parent), session: Number(session) };
    const ignored = BigInt(fields[IGNORED_FIELD] ?? 0);
    return [{ ...ids, isMarked, isShell: SHELL.test(basename(program)), ignored }];
  });
}

/** For Unix systems other than Linux. */
export function listProcessesWithPs(): ProcessInfo[] {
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
