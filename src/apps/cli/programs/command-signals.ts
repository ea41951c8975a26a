import {
  FORWARDED_SIGNALS,
  JOB_CONTROL_SIGNALS,
  STOP_SIGNALS,
  type StopSignal,
} from "../../../shared/core/signals.ts";
import type { StartedCommand } from "./started-command.ts";

/**
 * - `none`: the agent has no terminal.
 * - `agent`: only the agent receives terminal signals, so Ctrl-C drains first. The program can still read and write.
 * - `shared`: the program shares the controlling terminal and handles terminal signals itself.
 */
export type TerminalSharing = "none" | "agent" | "shared";

/** The signals that a terminal sends to all processes of its foreground job. */
const FROM_TERMINAL: readonly string[] = ["SIGINT", "SIGQUIT", "SIGWINCH"];

export function stopSignalsOf(
  more: readonly StopSignal[],
  terminal: TerminalSharing,
): StopSignal[] {
  const all = [...new Set([...STOP_SIGNALS, ...more])];
  return terminal === "shared" ? all.filter((name) => !FROM_TERMINAL.includes(name)) : all;
}

/** Forwards signals to the wrapped command, but not stop signals. Drops signals that arrive before the command starts. */
export class CommandSignals {
  readonly #terminal: TerminalSharing;
  #command: StartedCommand | undefined;

  constructor(stopSignals: readonly string[], terminal: TerminalSharing) {
    this.#terminal = terminal;
    const names = [...FORWARDED_SIGNALS, ...(terminal === "none" ? JOB_CONTROL_SIGNALS : [])];
    for (const name of names) {
      if (!stopSignals.includes(name)) process.on(name, () => this.#forward(name));
    }
    if (terminal === "agent") process.on("SIGTSTP", this.#suspend);
  }

  forwardTo(command: StartedCommand): void {
    this.#command = command;
    if (this.#terminal !== "shared") return;
    for (const name of ["SIGINT", "SIGQUIT"]) process.on(name, () => undefined);
  }

  #forward(name: NodeJS.Signals): void {
    const isResize = name === "SIGWINCH" && this.#terminal !== "none";
    if (!isResize) this.#command?.signal(name);
    else if (this.#terminal === "agent") this.#command?.signalAll(name);
  }

  /** Handles Ctrl-Z. Sends SIGSTOP to the command, because the kernel discards SIGTSTP in a session without job control. */
  readonly #suspend = (): void => {
    this.#command?.signalAll("SIGSTOP");
    process.off("SIGTSTP", this.#suspend);
    // This call returns when the user resumes the job with `fg` or `bg`.
    process.kill(process.pid, "SIGTSTP");
    process.on("SIGTSTP", this.#suspend);
    this.#command?.signalAll("SIGCONT");
  };
}
