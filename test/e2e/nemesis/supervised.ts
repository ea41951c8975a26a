import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Program, ProgramSignal } from "../harness/stage.ts";
import { httpCall } from "./http-call.ts";
import type { HistoryRecorder } from "./recorder.ts";

/** The timeout is generous, because a joining replica may have to wait for three partitions in a row. */
const START_TIMEOUT_MS = 300_000;

/** The delay before a restart, like systemd's RestartSec. */
const RESTART_MS = 2_000;

/** A program that is restarted when it exits unexpectedly, as under a service manager. */
export class SupervisedTestProgram {
  readonly #recorder: HistoryRecorder;
  readonly #launch: () => Program;
  readonly #probeUrl: () => string;
  #program: Program | undefined;

  /** @param probeUrl a URL that returns 200 once the program has started */
  constructor(recorder: HistoryRecorder, probeUrl: string | (() => string), launch: () => Program) {
    this.#recorder = recorder;
    this.#probeUrl = typeof probeUrl === "string" ? () => probeUrl : probeUrl;
    this.#launch = launch;
  }

  get pid(): number | undefined {
    return this.#program?.pid;
  }

  /** @param mayFail whether exits during startup are expected, as for a replica that cannot join yet */
  async start(mayFail = false): Promise<void> {
    let hasStarted = false;
    this.#run(() => hasStarted || !mayFail);
    await waitUntil(
      `${this.#probeUrl()} responds`,
      async () => {
        await delay(200);
        return this.#recorder.isOver || (await httpCall(this.#probeUrl())).status === 200;
      },
      { timeoutMs: START_TIMEOUT_MS },
    );
    hasStarted = true;
  }

  /** Sends the signal and waits for the program to exit, without restarting it. */
  async end(signal: ProgramSignal): Promise<void> {
    const program = this.#program;
    this.#program = undefined;
    program?.signal(signal);
    await program?.exited;
  }

  signal(signal: ProgramSignal): void {
    this.#program?.signal(signal);
  }

  #run(mustLive: () => boolean): void {
    if (this.#recorder.isOver) return;
    const program = this.#launch();
    this.#program = program;
    const restart = async (exit: number | string) => {
      if (this.#program !== program || this.#recorder.isOver) return;
      const { history } = this.#recorder;
      if (mustLive())
        history.exits.push({ atMs: this.#recorder.nowMs(), program: program.name, exit });
      await delay(RESTART_MS);
      if (this.#program === program) this.#run(mustLive);
    };
    this.#recorder.background(program.exited.then(restart));
  }
}
