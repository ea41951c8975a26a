/** How an application ended without being asked to. */
export interface ApplicationExit {
  /** 0 after a signal. */
  readonly code: number;
  /** The name of the signal, such as `SIGKILL`, or `""`. */
  readonly signal: string;
}

/** A shell, or a wrapper such as npm, exits with 128 plus the number of the signal that ended its child. */
const SIGNALS_BEHIND_WRAPPER: Readonly<Record<number, string>> = {
  130: "SIGINT",
  134: "SIGABRT",
  137: "SIGKILL",
  139: "SIGSEGV",
  143: "SIGTERM",
};

export function isCrash({ code, signal }: ApplicationExit): boolean {
  return code !== 0 || signal !== "";
}

/** Whether an application has ended as it does after Ctrl-C. Java, shells and npm handle the signal, and exit with a code. */
export function isInterrupt({ code, signal }: ApplicationExit): boolean {
  return (signal || SIGNALS_BEHIND_WRAPPER[code]) === "SIGINT";
}

export function describeExit({ code, signal }: ApplicationExit): string {
  if (signal !== "") return `the application was ended by ${signal}`;
  const behind = SIGNALS_BEHIND_WRAPPER[code];
  return `the application exited with code ${code}${behind ? `, which usually means ${behind}` : ""}`;
}
