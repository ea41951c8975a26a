/** How an application ended without being asked to. */
export interface ApplicationExit {
  /** 0 after a signal. */
  readonly code: number;
  /** The name of the signal, such as `SIGKILL`, or `""`. */
  readonly signal: string;
  /** Whether the kernel has killed a process of the application for lack of memory. Only Docker tells this. */
  readonly isOutOfMemory?: boolean | undefined;
}

/** A shell, or a wrapper such as npm, exits with 128 plus the number of the signal that ended its child. */
const SIGNALS_BEHIND_WRAPPER: Readonly<Record<number, string>> = {
  129: "SIGHUP",
  130: "SIGINT",
  134: "SIGABRT",
  137: "SIGKILL",
  139: "SIGSEGV",
  143: "SIGTERM",
};

/** The signals that end a process cleanly. Source: `SuccessExitStatus=` in systemd.service(5). */
const CLEAN_SIGNALS: readonly string[] = ["SIGHUP", "SIGINT", "SIGTERM", "SIGPIPE"];

/** An exit code that stands for a signal counts as that signal, because Java, shells, npm and Docker report only codes. */
export function isCrash({ code, signal, isOutOfMemory }: ApplicationExit): boolean {
  if (isOutOfMemory) return true;
  const cause = signal || SIGNALS_BEHIND_WRAPPER[code];
  return cause === undefined ? code !== 0 : !CLEAN_SIGNALS.includes(cause);
}

export function describeExit({ code, signal, isOutOfMemory }: ApplicationExit): string {
  if (isOutOfMemory) return `the application ran out of memory and exited with code ${code}`;
  if (signal !== "") return `the application was ended by ${signal}`;
  const behind = SIGNALS_BEHIND_WRAPPER[code];
  return `the application exited with code ${code}${behind ? `, which usually means ${behind}` : ""}`;
}
