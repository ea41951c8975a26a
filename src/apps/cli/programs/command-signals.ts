import {
  FORWARDED_SIGNALS,
  JOB_CONTROL_SIGNALS,
  STOP_SIGNALS,
  type StopSignal,
} from "../../../core/model/signals.ts";
import type { StartedCommand } from "./started-command.ts";

/**
 * - `none`: the agent has no terminal.
 * - `agent`: the terminal's signals reach only the agent, so that Ctrl-C drains first. The program can read and write there.
 * - `shared`: it is the program's controlling terminal too, and its signals are the program's business.
 */
export type TerminalUse = "none" | "agent" | "shared";

/** What a terminal sends to all processes of its foreground job. */
const FROM_TERMINAL: readonly string[] = ["SIGINT", "SIGQUIT", "SIGWINCH"];

/** The signals that begin the stop of an agent with a command. */
export function stopSignalsOf(more: readonly StopSignal[], terminal: TerminalUse): StopSignal[] {
  const all = [...new Set([...STOP_SIGNALS, ...more])];
  return terminal === "shared" ? all.filter((name) => !FROM_TERMINAL.includes(name)) : all;
}

/** Passes the signals that do not stop the agent on to its command. Until that has started, they are dropped. */
export class CommandSignals {
  readonly #terminal: TerminalUse;
  #command: StartedCommand | undefined;

  constructor(stopSignals: readonly string[], terminal: TerminalUse) {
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

  /** Ctrl-Z. The command gets SIGSTOP, because the kernel discards SIGTSTP in a session without a shell that could continue it. */
  readonly #suspend = (): void => {
    this.#command?.signalAll("SIGSTOP");
    process.off("SIGTSTP", this.#suspend);
    // Returns after `fg` or `bg`.
    process.kill(process.pid, "SIGTSTP");
    process.on("SIGTSTP", this.#suspend);
    this.#command?.signalAll("SIGCONT");
  };
}
