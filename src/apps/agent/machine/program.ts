import type { Reloaded } from "../../../config/reload.ts";
import { errorMessage } from "../../../core/model/mesh-error.ts";
import type { Random } from "../../../core/model/random.ts";
import { Backoff } from "../../../core/resilience/backoff.ts";
import type { PlainRoutes } from "../../../ports/admin-http.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Log } from "../../../ports/log.ts";
import { pause } from "../../../timing/pause.ts";
import type { ProgramConfig } from "../config.ts";

/** How long a replaced agent keeps serving while its successor's instances are not registered. */
const HANDOVER = { maxMs: 5_000, checkMs: 50 };

/** A change waits this long for the connections of a former agent. The rest ends while other changes go on. */
const CLOSING_MS = 3_000;

/** What serves one program. */
export interface ProgramAgent {
  readonly listenAddress: string;
  readonly adminAddress: string;
  readonly pages: PlainRoutes;
  isServing(): boolean;
  isConnected(): boolean;
  reload(wanted: ProgramConfig): Promise<Reloaded>;
  needsRestart(wanted: ProgramConfig): Promise<boolean>;
  leave(): Promise<void>;
  stop(): Promise<void>;
}

export interface ProgramDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Whether a successor can open its ports before its predecessor closes them. */
  readonly canSharePorts: boolean;
  /** Gets the stop of each former agent, which must end before the process does. */
  stopping(stopped: Promise<void>): void;
  /** @param former the settings of the agent whose ports it takes over */
  start(config: ProgramConfig, former?: ProgramConfig): Promise<ProgramAgent>;
}

/** Keeps one entry of `programs` served. Its faults stay its own: a start that fails is repeated, and a change that fails is dropped. */
export class Program {
  agent: ProgramAgent | undefined;
  /** Why there is no agent. */
  problem: unknown = "it is starting";
  /** Why its agent has former settings. */
  notApplied: unknown;
  #config: ProgramConfig;
  readonly #deps: ProgramDependencies;
  readonly #backoff: Backoff;
  #work: Promise<unknown> = Promise.resolve();
  #cancelRetry: (() => void) | undefined;
  #isEnded = false;

  constructor(config: ProgramConfig, deps: ProgramDependencies) {
    this.#config = config;
    this.#deps = deps;
    this.#backoff = new Backoff(deps.random, { minMs: 200, baseMs: 500, capMs: 10_000 });
  }

  get config(): ProgramConfig {
    return this.#config;
  }

  /** Starts it, or applies changed settings. @returns whether anything changed. @throws when these are not in force */
  apply(wanted: ProgramConfig): Promise<boolean> {
    return this.#inTurn(async () => {
      const { agent } = this;
      if (this.#isEnded) return false;
      this.notApplied = undefined;
      if (agent === undefined) return this.#start(wanted).then(() => true);
      try {
        const isReplaced = await agent.needsRestart(wanted);
        if (isReplaced) await this.#replace(agent, wanted);
        const isChanged = isReplaced || (await agent.reload(wanted)).applied.length > 0;
        this.#config = wanted;
        return isChanged;
      } catch (error) {
        if (this.agent === agent) this.notApplied = error;
        throw error;
      }
    });
  }

  /** Drains its instances. Its ports stay open. */
  leave(): Promise<void> {
    this.#isEnded = true;
    this.#cancelRetry?.();
    return this.#inTurn(async () => this.agent?.leave());
  }

  async stop(): Promise<void> {
    await this.leave();
    await this.close();
  }

  /** Drains its instances and closes its ports, until settings are applied again. */
  close(): Promise<void> {
    return this.#inTurn(async () => {
      if (this.agent) await this.#retire(this.agent);
      this.agent = undefined;
      this.problem = this.#isEnded ? "it has stopped" : "it is changing its ports";
    });
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const done = this.#work.then(work);
    this.#work = done.catch(() => undefined);
    return done;
  }

  async #start(config: ProgramConfig): Promise<void> {
    const { clock, log } = this.#deps;
    this.#cancelRetry?.();
    this.#config = config;
    try {
      this.agent = await this.#deps.start(config);
      this.#backoff.reset();
    } catch (error) {
      if (errorMessage(error) !== errorMessage(this.problem))
        log.error({}, `cannot serve the program, and keeps trying: ${errorMessage(error)}`);
      this.problem = error;
      const retry = (): void =>
        void this.#inTurn(async () => {
          if (this.agent === undefined && !this.#isEnded) await this.#start(this.#config);
        }).catch(() => undefined);
      if (!this.#isEnded) this.#cancelRetry = clock.after(this.#backoff.nextMs(), retry);
      throw error;
    }
  }

  /** As with `--take-over`. */
  async #replace(former: ProgramAgent, wanted: ProgramConfig): Promise<void> {
    const { clock, canSharePorts } = this.#deps;
    if (!canSharePorts) {
      await this.#retire(former);
      this.agent = undefined;
      return this.#start(wanted);
    }
    const next = await this.#deps.start(wanted, this.#config);
    const endMs = clock.nowMs() + HANDOVER.maxMs;
    while (!(next.isConnected() && next.isServing()) && clock.nowMs() < endMs)
      await pause(clock, HANDOVER.checkMs);
    this.agent = next;
    await this.#retire(former);
  }

  /** Resolves when its ports for requests are closed. */
  async #retire(former: ProgramAgent): Promise<void> {
    await former.leave();
    const stopped = former.stop();
    this.#deps.stopping(stopped);
    await new Promise<void>((resolve, reject) => {
      const cancel = this.#deps.clock.after(CLOSING_MS, resolve);
      stopped.then(resolve, reject).finally(cancel);
    });
  }
}
