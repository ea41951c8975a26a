import { errorMessage } from "../../../../shared/core/mesh-error.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { pause } from "../../../../shared/timing/pause.ts";
import {
  type Container,
  type ContainerStop,
  findStop,
  isManaged,
  type SentSignal,
  SIGNAL,
} from "../core/container.ts";
import { isDockerStopping, STOP_LAG_MS } from "../engine-shutdown.ts";
import type { DockerEngine } from "../io/engine.ts";
import type { HostProcesses } from "../io/host-processes.ts";

/** The interval of the reviews while a container waits for its signal. */
const REVIEW_MS = 200;

/** The share of the grace period by which an agent that responds may overrun its own deadline. */
const OVERRUN_SHARE = 0.1;

interface Dependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly engine: DockerEngine;
  readonly processes: Pick<HostProcesses, "signal">;
  /** Never rejects. */
  isAgentResponding(): Promise<boolean>;
}

interface GuardedContainer {
  container: Container;
  reported: readonly SentSignal[];
  sent: readonly SentSignal[];
  isSending: boolean;
}

/** Sends the stop signal that SIGCONT has replaced if the agent is down, hangs or misses its deadline. */
export class StopGuard {
  readonly #deps: Dependencies;
  readonly #guarded = new Map<string, GuardedContainer>();
  /** The wall-clock times at which the agent last responded, and last failed to. */
  readonly #agent = {
    respondedAtMs: Number.NEGATIVE_INFINITY,
    failedAtMs: Number.NEGATIVE_INFINITY,
  };
  #isAsking = false;
  #cancelReview: (() => void) | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Whether no running container depends on the guard. */
  get isIdle(): boolean {
    return this.#guarded.size === 0;
  }

  /** @param container `undefined` if the container was removed */
  update(id: string, container: Container | undefined, reported: readonly SentSignal[]): void {
    const known = this.#guarded.get(id) ?? { sent: [], isSending: false };
    if (
      container?.state === "running" &&
      container.stopSignal === SIGNAL.cont &&
      isManaged(container)
    )
      this.#guarded.set(id, Object.assign(known, { container, reported }));
    else this.#guarded.delete(id);
    this.#review();
  }

  /** Waits for the stops that accompany the guard's own, as at Docker's shutdown. */
  async finish(): Promise<void> {
    const { clock } = this.#deps;
    const endMs = clock.nowMs() + STOP_LAG_MS;
    const isNeeded = (one: GuardedContainer): boolean => {
      const stop = this.#stopOf(one);
      if (stop === undefined) return clock.nowMs() < endMs;
      return stop.owedSignal !== undefined || one.isSending;
    };
    while ([...this.#guarded.values()].some(isNeeded)) await pause(clock, REVIEW_MS);
  }

  #stopOf({ container, reported, sent }: GuardedContainer): ContainerStop | undefined {
    return findStop(container, reported, this.#deps.clock.wallMs(), sent);
  }

  #review(): void {
    const { clock } = this.#deps;
    this.#cancelReview?.();
    let isWaiting = false;
    for (const one of this.#guarded.values()) {
      const stop = this.#stopOf(one);
      if (stop?.owedSignal === undefined) continue;
      isWaiting = true;
      const isDue =
        this.#agent.failedAtMs >= stop.beganAtMs ||
        clock.wallMs() >= stop.drainUntilMs + one.container.graceMs * OVERRUN_SHARE;
      if (!isDue || one.isSending) continue;
      one.isSending = true;
      void this.#send(one).finally(() => {
        one.isSending = false;
      });
    }
    if (!isWaiting) return;
    void this.#askAgent();
    this.#cancelReview = clock.after(REVIEW_MS, () => this.#review());
  }

  async #askAgent(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    const isResponding = await this.#deps.isAgentResponding();
    this.#isAsking = false;
    this.#agent[isResponding ? "respondedAtMs" : "failedAtMs"] = this.#deps.clock.wallMs();
  }

  /** Sends the signal once for each stop, because many applications exit immediately at a second signal. */
  async #send(one: GuardedContainer): Promise<void> {
    const { log, engine, processes } = this.#deps;
    const isShutdown = await isDockerStopping(this.#deps);
    const [{ container }, stop] = [one, this.#stopOf(one)];
    if (stop?.owedSignal === undefined || this.#guarded.get(container.id) !== one) return;
    // At a shutdown, a running agent signals the processes directly and then exits. Docker reports no such signal.
    if (isShutdown && this.#agent.respondedAtMs >= stop.beganAtMs - STOP_LAG_MS) return;
    const signal = stop.owedSignal;
    const fields = { container: container.name, signal };
    try {
      if (!isShutdown || !processes.signal(container, signal))
        await engine.signal(container.id, signal);
      one.sent = [{ signal, atMs: stop.beganAtMs }];
      log.info(fields, "the guard has sent a stop signal in place of the agent");
    } catch (error) {
      log.warn({ ...fields, why: errorMessage(error) }, "the guard could not send a stop signal");
    }
  }
}
