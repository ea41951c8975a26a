import { execFileSync } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { isatty } from "node:tty";

const wasStartedAtTerminal = [0, 1, 2].some((descriptor) => isatty(descriptor)) && hasTerminal();

export function hasTerminal(): boolean {
  try {
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return false;
  }
}

/** Whether this process's terminal was closed. Distinguishes a hangup from a SIGHUP that requests a reload. */
export function isTerminalGone(): boolean {
  return wasStartedAtTerminal && !hasTerminal();
}

/** Whether this process is the terminal's foreground job. Also true if that cannot be determined. */
export function isInForeground(): boolean {
  try {
    const [own, front] = process.platform === "linux" ? groupsOfProc() : groupsOfPs();
    return own === front;
  } catch {
    return true;
  }
}

/**
 * Reads the process group and the terminal's foreground group. Skips the command name, which may contain any character.
 * Source: proc_pid_stat(5).
 */
function groupsOfProc(): readonly (string | undefined)[] {
  const stat = readFileSync("/proc/self/stat", "utf8");
  const [, , group, , , terminalGroup] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return [group, terminalGroup];
}

function groupsOfPs(): readonly string[] {
  const args = ["-o", "pgid=,tpgid=", "-p", String(process.pid)];
  return execFileSync("ps", args, { encoding: "utf8" }).trim().split(/\s+/);
}
