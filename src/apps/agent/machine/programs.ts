import type { SettingsReloadResult } from "../../../shared/config/reload.ts";
import { Backoff } from "../../../shared/core/backoff.ts";
import { errorMessage, MeshError } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { Random } from "../../../shared/core/random.ts";
import { isTransient } from "../../../shared/core/transient-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { ApplicationProxy } from "../application/open-application.ts";
import type { ConfigChange } from "../runtime/change.ts";
import type { ChangeQueue } from "../runtime/change-queue.ts";
import { defaultProgramId, type ProgramConfig } from "./config.ts";

export interface ProgramState {
  config: ProgramConfig;
  /** `undefined` while the entry has not started. */
  running: RunningProgram | undefined;
  problem: unknown;
  /** The error with which this entry made the last reload fail. */
  notApplied: unknown;
  /** Whether to share ports with the previous process. True for the initial entries under `--take-over`. */
  readonly takeOver: boolean;
  /** The last attempt to start the entry. Attempts run one at a time. */
  attempt: Promise<void>;
}

export interface OpenedProgram {
  readonly application: ApplicationProxy;
  /** Prepares new settings, including a new join token. */
  reload(wanted: ProgramConfig, change: ConfigChange): Promise<SettingsReloadResult>;
}

interface RunningProgram extends OpenedProgram {
  readonly cleanup: CleanupStack;
  /** The request port from which the agent id and the upstream addresses were derived. */
  readonly firstListen: string;
}

export interface ProgramsDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly changes: ChangeQueue;
  open(config: ProgramConfig, cleanup: CleanupStack): Promise<OpenedProgram>;
}

/**
 * Manages the entries of `programs`. A reload changes all entries or none. An entry that fails at startup does not
 * block the others: it is retried in the background, and is excluded from reloads until it runs.
 */
export class ProgramManager {
  readonly #deps: ProgramsDependencies;
  readonly #backoff: Backoff;
  #programs: readonly ProgramState[] = [];
  /** The pending background work: start attempts, and removed entries that still drain or have open connections. */
  readonly #background = new Set<Promise<void>>();
  #cancelRetry: (() => void) | undefined;
  #isStopped = false;

  constructor(configs: readonly ProgramConfig[], deps: ProgramsDependencies) {
    this.#deps = deps;
    this.#backoff = new Backoff(deps.random, { minMs: 200, baseMs: 500, capMs: 10_000 });
    this.#programs = configs.map((config) => newProgram(config, config.takeOver));
  }

  /** All entries, in the order of the settings. */
  get all(): readonly ProgramState[] {
    return this.#programs;
  }

  /** Starts every entry that can start. @throws MeshError if all entries fail with non-transient errors */
  async start(signal: AbortSignal | undefined): Promise<void> {
    await this.startWaiting(signal);
    const hasHope = ({ running, problem }: ProgramState): boolean =>
      running !== undefined || isTransient(problem);
    const [first] = this.#programs;
    if (first !== undefined && !this.#programs.some(hasHope)) throw first.problem;
  }

  /** Starts each entry that is not running, independently of the others. Schedules a retry for entries that fail. */
  async startWaiting(
    signal?: AbortSignal,
  ): Promise<Required<Omit<SettingsReloadResult, "needRestart">>> {
    const waiting = this.#programs.filter(({ running }) => running === undefined);
    const attempts = waiting.map((program) => {
      program.attempt = program.attempt.then(() => this.#tryStart(program, signal));
      return program.attempt;
    });
    const round = Promise.all(attempts).then(() => undefined);
    this.#track(round);
    await round;
    signal?.throwIfAborted();
    const [applied, failed]: [string[], string[]] = [[], []];
    for (const { config, running, problem } of waiting) {
      if (running) applied.push(config.program);
      else failed.push(`${config.program}: ${errorMessage(problem)}`);
    }
    this.#cancelRetry?.();
    if (this.#programs.every(({ running }) => running)) this.#backoff.reset();
    else if (!this.#isStopped)
      this.#cancelRetry = this.#deps.clock.after(
        this.#backoff.nextMs(),
        () => void this.startWaiting(),
      );
    return { applied, failed };
  }

  /** Prepares added, changed and removed entries. @throws MeshError that names the entry */
  async prepare(
    wanted: readonly ProgramConfig[],
    change: ConfigChange,
  ): Promise<SettingsReloadResult> {
    const known = new Map(this.#programs.map((one) => [one.config.program, one]));
    const [applied, needRestart]: [string[], string[]] = [[], []];
    const next: ProgramState[] = [];
    for (const one of this.#programs) one.notApplied = undefined;
    for (const config of wanted) {
      const program = known.get(config.program) ?? newProgram(config, false);
      const isNew = !known.delete(config.program);
      const blame = (error: unknown): never => {
        program.notApplied = error;
        throw named(config.program, error);
      };
      const onPrepare: ConfigChange["onPrepare"] = (step) =>
        change.onPrepare(() => Promise.resolve().then(step).catch(blame));
      const result = await this.#prepareEntry(program, config, isNew, {
        ...change,
        onPrepare,
      }).catch(blame);
      if (result.applied.length > 0) applied.push(config.program);
      needRestart.push(...result.needRestart);
      next.push(program);
    }
    for (const [key, { running }] of known) {
      if (running !== undefined) this.#prepareRemoval(running, change);
      applied.push(`the removal of ${key}`);
    }
    change.onCommit(() => {
      this.#programs = next;
    });
    return { applied, needRestart };
  }

  /**
   * Drains all instances before any port closes, because a draining application may still call another local
   * application.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelRetry?.();
    await this.#deps.changes.close();
    const running = this.#programs.flatMap((one) => one.running ?? []);
    await Promise.all(running.map(({ application }) => application.proxy.leave()));
    await Promise.all([...running.map(({ cleanup }) => cleanup.close()), ...this.#background]);
  }

  async #prepareEntry(
    program: ProgramState,
    config: ProgramConfig,
    isNew: boolean,
    change: ConfigChange,
  ): Promise<SettingsReloadResult> {
    change.onCommit(() => {
      program.config = config;
    });
    if (isNew) {
      const cleanup = new CleanupStack();
      change.onRollback(cleanup.close);
      await prepareStart(program, await this.#open(config, cleanup), change);
      return { applied: [config.program], needRestart: [] };
    }
    if (program.running === undefined) return { applied: [], needRestart: [] };
    const { application, reload } = program.running;
    // Keeps the default agent id that was derived at startup, even if `listen` is added or removed.
    const isDerived = ({ id }: { readonly id: string }): boolean =>
      id === "" || id === defaultProgramId(config.program);
    const { id } = isDerived(config) && isDerived(application.config) ? application.config : config;
    return reload({ ...config, id }, withEntryErrors(change));
  }

  /**
   * Starts an entry, and never rejects. Joins the cluster outside the `ChangeQueue`, so that a slow control plane
   * blocks no other change.
   */
  async #tryStart(program: ProgramState, signal: AbortSignal | undefined): Promise<void> {
    const { config, takeOver } = program;
    // A reload may change or remove the `programs` entry during this start attempt.
    const isWanted = (): boolean =>
      !this.#isStopped &&
      program.running === undefined &&
      program.config === config &&
      this.#programs.includes(program);
    if (!isWanted()) return;
    const cleanup = new CleanupStack(signal);
    try {
      const running = await this.#open(config, cleanup);
      await this.#deps.changes.apply(
        (change) => (isWanted() ? prepareStart(program, running, change) : undefined),
        { takeOver, signal },
      );
    } catch (error) {
      if (
        !this.#isStopped &&
        !signal?.aborted &&
        errorMessage(error) !== errorMessage(program.problem)
      )
        this.#deps.log.error(
          { program: config.program },
          `cannot serve the program, and keeps trying: ${errorMessage(error)}`,
        );
      program.problem = error;
    }
    if (program.running?.cleanup !== cleanup) await cleanup.close().catch(() => undefined);
  }

  async #open(config: ProgramConfig, cleanup: CleanupStack): Promise<RunningProgram> {
    // Avoids a duplicate id. A running entry that started on this port keeps the id and the upstream addresses that
    // were derived from the port.
    const isTaken = this.#programs.some(({ running }) => running?.firstListen === config.listen);
    const id = config.id === "" && isTaken ? defaultProgramId(config.program) : config.id;
    return {
      ...(await this.#deps.open({ ...config, id }, cleanup)),
      cleanup,
      firstListen: config.listen,
    };
  }

  #track(work: Promise<void>): void {
    this.#background.add(work);
    void work.then(() => this.#background.delete(work));
  }

  /**
   * Removes a program. The reload waits for the program's instances to drain. Open connections may last longer, up to
   * `closeTimeout`.
   */
  #prepareRemoval({ application, cleanup }: RunningProgram, change: ConfigChange): void {
    const { proxy } = application;
    proxy.listeners.offer(change);
    proxy.adminListeners.offer(change);
    proxy.instances.offer(change);
    const portsClosed = Promise.withResolvers<void>();
    const closePorts = (): void => {
      application.upstreams?.retire();
      void proxy.closeListeners();
      portsClosed.resolve(proxy.adminListeners.close());
    };
    const failed = (err: unknown): void =>
      this.#deps.log.error({ err }, "a removed program did not stop cleanly");
    change.onCommit(() =>
      this.#track(
        proxy.leave(undefined, 0).finally(closePorts).finally(cleanup.close).catch(failed),
      ),
    );
    change.onRetire(() => portsClosed.promise);
  }
}

async function prepareStart(
  program: ProgramState,
  running: RunningProgram,
  change: ConfigChange,
): Promise<void> {
  await running.application.start(withEntryErrors({ ...change, isStart: true }));
  change.onCommit(() => {
    program.running = running;
  });
}

function newProgram(config: ProgramConfig, takeOver: boolean): ProgramState {
  return {
    config,
    running: undefined,
    problem: "it is starting",
    notApplied: undefined,
    attempt: Promise.resolve(),
    takeOver,
  };
}

/** Makes bind errors refer to the `programs` entry, because an entry has no command-line flags. */
function withEntryErrors(change: ConfigChange): ConfigChange {
  return {
    ...change,
    bind: { ...change.bind, flag: "its entry of programs", errorCode: "LISTEN_FAILED" },
  };
}

function named(program: ServiceKey, cause: unknown): MeshError {
  const code = cause instanceof MeshError ? cause.code : "INVALID_ARGUMENT";
  return new MeshError(code, `${program}: ${errorMessage(cause)}`, { cause });
}
