import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:os";
import type { ApplicationExit } from "../../../shared/core/application-exit.ts";
import { formatDuration } from "../../../shared/core/duration-text.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { StopSignal } from "../../../shared/core/signals.ts";
import type { Log } from "../../../shared/log/log.ts";
import { pause } from "../../../shared/timing/pause.ts";
import type { CliContext } from "../context.ts";
import {
  COMMAND_ID_VARIABLE,
  childrenOfShells,
  findProcessTree,
  type ProcessInfo,
  rootProcesses,
} from "./process-tree.ts";

/** The interval between process scans: short compared with a shutdown, long compared with one scan. */
const POLL_MS = 50;

/**
 * If a shell still runs after this time, or after half the stop timeout, it has probably not forwarded the signal. Its
 * children are then signalled directly.
 */
const PASS_SHELLS_AFTER_MS = 10_000;

/** The wait after SIGKILL. A process that survives longer belongs to another user and cannot be killed. */
const GIVE_UP_AFTER_MS = 2_000;

/** The maximum number of SIGKILL rounds. Each round kills processes forked during the previous round. */
const KILL_ROUNDS = 5;

export interface StartedCommandOptions {
  /** Program and arguments. */
  readonly command: readonly string[];
  readonly env: CliContext["env"];
  /**
   * Whether the command stays in the agent's process group. Otherwise it gets its own session, so Ctrl-C reaches only
   * the agent.
   */
  readonly sharesTerminal: boolean;
  readonly context: CliContext;
  readonly log: Log;
}

/** The command of `weir agent -- CMD`, with all processes that it starts. */
export class StartedCommand {
  /** The exit code; 128 plus the signal's number after a signal. Rejects when the command cannot be started. */
  readonly ended: Promise<number>;
  readonly #options: StartedCommandOptions;
  readonly #child: ChildProcess;
  readonly #mark: string;
  readonly #kill = (): void => this.#killAll("the agent exits at once, so the program is killed");

  constructor(options: StartedCommandOptions) {
    const { command, env, sharesTerminal, context } = options;
    const [program = "", ...args] = command;
    this.#options = options;
    this.#mark = context.newId();
    this.#child = spawn(program, args, {
      stdio: "inherit",
      env: { ...env, [COMMAND_ID_VARIABLE]: this.#mark },
      detached: !sharesTerminal,
    });
    // A second stop signal ends the agent at once. Kill the command then, so that it does not run without an agent.
    process.once("exit", this.#kill);
    const { pid } = this.#child;
    if (pid !== undefined) killOnCrash(sharesTerminal ? pid : -pid);
    this.ended = new Promise((resolve, reject) => {
      this.#child.on("error", (error) => reject(cannotStart(program, error)));
      this.#child.on("exit", (code, signal) => {
        resolve(code ?? (signal === null ? 1 : 128 + constants.signals[signal]));
      });
    });
  }

  /** `undefined` while the program runs. */
  get exit(): ApplicationExit | undefined {
    const { exitCode, signalCode } = this.#child;
    return this.hasEnded
      ? { code: Math.max(0, exitCode ?? 0), signal: signalCode ?? "" }
      : undefined;
  }

  get hasEnded(): boolean {
    const { pid, exitCode, signalCode } = this.#child;
    return pid === undefined || exitCode !== null || signalCode !== null;
  }

  /** Signals the program itself, and none of its children. */
  signal(name: NodeJS.Signals): void {
    const { pid } = this.#child;
    if (pid !== undefined && !this.hasEnded) send(pid, name);
  }

  signalAll(name: NodeJS.Signals): void {
    for (const { pid } of this.#processes()) send(pid, name);
  }

  /**
   * Stops the command and its descendants. Each process gets one signal, and only after its parent has exited: npm,
   * gunicorn and others forward signals, and a second signal would interrupt their children's shutdown.
   * @returns the exit code; 1 if the program cannot be stopped.
   */
  async stop(signal: StopSignal, timeoutMs: number): Promise<number> {
    const { log } = this.#options;
    // On SIGINT, a shell only waits for its child, assuming that Ctrl-C reached both processes.
    const passShellsMs = signal === "SIGINT" ? 0 : Math.min(PASS_SHELLS_AFTER_MS, timeoutMs / 2);
    const asked = new Set<number>();
    // Only processes that exist now get a signal while their shell runs. Later ones may be the shell's own cleanup.
    const earlier = new Set(this.#processes().map(({ pid }) => pid));
    const left = await this.#whileRunning(timeoutMs, (running, waitedMs) => {
      const behindShells = waitedMs < passShellsMs ? [] : childrenOfShells(running);
      const due = [
        ...rootProcesses(running),
        ...behindShells.filter(({ pid }) => earlier.has(pid)),
      ];
      for (const one of due) {
        if (!asked.has(one.pid)) send(one.pid, this.#signalFor(one, signal));
        asked.add(one.pid);
      }
    });
    if (left.length > 0) {
      const within = `${formatDuration(timeoutMs)} of ${signal}`;
      this.#killAll(
        `the program did not end within ${within}, so it is killed; --stop-timeout allows more time`,
      );
    }
    const pids = (await this.#whileRunning(GIVE_UP_AFTER_MS)).map(({ pid }) => pid);
    process.off("exit", this.#kill);
    if (pids.length > 0) log.error({ pids }, "could not kill these processes; end them yourself");
    const isStuck = pids.includes(this.#child.pid ?? 0);
    if (isStuck) this.#child.unref();
    return isStuck ? 1 : this.ended;
  }

  /**
   * Falls back to SIGTERM if a descendant of the command ignores the signal, as shell background jobs do with SIGINT
   * and SIGQUIT.
   */
  #signalFor({ pid, ignored }: ProcessInfo, signal: StopSignal): StopSignal {
    if (pid === this.#child.pid) return signal;
    const isIgnored = ((ignored >> BigInt(constants.signals[signal] - 1)) & 1n) === 1n;
    return isIgnored ? "SIGTERM" : signal;
  }

  /** @returns the processes that still run after `limitMs`. */
  async #whileRunning(
    limitMs: number,
    poll: (running: readonly ProcessInfo[], waitedMs: number) => void = () => undefined,
  ): Promise<readonly ProcessInfo[]> {
    const { clock } = this.#options.context;
    const startedAtMs = clock.nowMs();
    for (;;) {
      const running = this.#processes();
      const waitedMs = clock.nowMs() - startedAtMs;
      if (running.length === 0 || waitedMs > limitMs) return running;
      poll(running, waitedMs);
      await pause(clock, POLL_MS);
    }
  }

  #processes(): ProcessInfo[] {
    const { pid } = this.#child;
    return pid === undefined ? [] : findProcessTree(pid, this.#mark, !this.hasEnded);
  }

  #killAll(why: string): void {
    for (let round = 0; round < KILL_ROUNDS; round++) {
      const pids = this.#processes().map(({ pid }) => pid);
      if (pids.length === 0) return;
      for (const pid of pids) send(pid, "SIGKILL");
      if (round === 0) this.#options.log.error({ pids }, why);
    }
  }
}

/**
 * Spawns a watcher shell that kills the command if the agent dies of SIGKILL, which closes the watcher's stdin.
 * @param target a process id, or a negative process group id
 */
function killOnCrash(target: number): void {
  const script = `read _; kill -s KILL -- ${target}`;
  const watcher = spawn("sh", ["-c", script], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  // Without `sh`, there is no watcher, and the command survives an agent crash.
  watcher.on("error", () => undefined);
  watcher.stdin.on("error", () => undefined);
  watcher.unref();
}

function send(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch {
    // The process has ended, or belongs to another user.
  }
}

function cannotStart(program: string, error: Error): MeshError {
  const isMissing = "code" in error && error.code === "ENOENT";
  const why = isMissing ? "there is no such program; check its name and PATH" : error.message;
  return new MeshError("INTERNAL", `cannot start ${program}: ${why}`, { cause: error });
}
