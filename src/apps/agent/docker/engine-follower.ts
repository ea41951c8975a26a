import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { pause } from "../../../shared/timing/pause.ts";
import type { Container, SentSignal } from "./core/container.ts";
import { NETWORK_NAME } from "./core/subnet.ts";
import type { DockerEngine } from "./io/engine.ts";
import type { EngineEvent } from "./io/engine-responses.ts";

const RETRY_MS = 500;

/** The interval of full comparisons, which detect a hanging engine and repair the effect of lost events. */
const COMPARE_MS = 30_000;

/** How far back Docker replays events, so that a stop that began while the agent was away is completed. */
const REPLAY_MS = 120_000;

/** Limits the load that a full comparison puts on the engine. */
const PARALLEL_INSPECTIONS = 8;

/** The number of recent signals that are kept for each container. A stop sends at most three. */
const MAX_SIGNALS = 8;

export interface EngineFollowerOptions {
  readonly engine: DockerEngine;
  readonly clock: Clock;
  readonly log: Log;
  /** @param container `undefined` if the container was removed */
  onChange(id: string, container: Container | undefined, signals: readonly SentSignal[]): void;
}

interface FollowedContainer {
  container: Container | undefined;
  signals: readonly SentSignal[];
  /** Whether an event arrived after the last inspection began. */
  isStale: boolean;
  inspection: Promise<void> | undefined;
  failure: string | undefined;
}

/** Follows Docker's containers. An event triggers an inspection of its container, independently of other containers. */
export class EngineFollower {
  readonly #options: EngineFollowerOptions;
  readonly #followed = new Map<string, FollowedContainer>();
  readonly #stopped = new AbortController();
  #problem: string | undefined;

  constructor(options: EngineFollowerOptions) {
    this.#options = options;
  }

  /** Why the agent's view of the containers may be outdated. */
  get problem(): string | undefined {
    return this.#problem ?? [...this.#followed.values()].find(({ failure }) => failure)?.failure;
  }

  /** Resolves after the first attempt to read all containers. */
  start(): Promise<void> {
    return new Promise((resolve) => void this.#run(resolve));
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #run(onAttempt: () => void): Promise<void> {
    const { engine, clock, log } = this.#options;
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      const session = new AbortController();
      const end = (): void => session.abort();
      signal.addEventListener("abort", end);
      try {
        await engine.negotiate();
        await Promise.race([
          this.#readEvents(session.signal),
          this.#keepComparing(session.signal, onAttempt),
        ]);
      } catch (error) {
        if (this.#problem === undefined && !signal.aborted)
          log.warn(
            { why: errorMessage(error) },
            "the agent has lost its connection to Docker, and keeps serving the known containers",
          );
        this.#problem = errorMessage(error);
      }
      end();
      signal.removeEventListener("abort", end);
      onAttempt();
      await pause(clock, RETRY_MS, signal).catch(() => undefined);
    }
  }

  async #readEvents(signal: AbortSignal): Promise<void> {
    const startMs = this.#options.clock.wallMs();
    for await (const event of this.#options.engine.events(startMs - REPLAY_MS, signal))
      this.#handle(event, startMs);
    throw new Error("Docker has ended its event stream");
  }

  async #keepComparing(signal: AbortSignal, onCompared: () => void): Promise<void> {
    const { engine, clock, log } = this.#options;
    for (let isFirst = true; ; isFirst = false) {
      const states = await engine.list();
      const ids = [...new Set([...this.#followed.keys(), ...states.keys()])];
      const due = ids
        .filter((id) => isFirst || states.get(id) !== this.#followed.get(id)?.container?.state)
        .values();
      await Promise.all(
        Array.from({ length: PARALLEL_INSPECTIONS }, async () => {
          for (const id of due) await this.#refresh(id);
        }),
      );
      signal.throwIfAborted();
      if (this.#problem !== undefined) log.info({}, "the agent is connected to Docker again");
      this.#problem = undefined;
      onCompared();
      await pause(clock, COMPARE_MS, signal);
    }
  }

  #handle(
    { Type, Action, Actor: { ID, Attributes }, timeNano }: EngineEvent,
    startMs: number,
  ): void {
    const id =
      Type === "network" ? Attributes["name"] === NETWORK_NAME && Attributes["container"] : ID;
    if (!id) return;
    const atMs = timeNano / 1e6;
    const followed = this.#entryOf(id);
    const { container, signals } = followed;
    if (Action === "kill") {
      const others = signals.filter((one) => one.atMs !== atMs);
      followed.signals = [...others, { signal: Number(Attributes["signal"]), atMs }].slice(
        -MAX_SIGNALS,
      );
      if (container !== undefined) this.#publish(id, container);
    }
    // Docker may give the address to another container before the inspection is answered.
    const hasLostAddress = Action === "die" || Action === "disconnect";
    if (
      hasLostAddress &&
      container !== undefined &&
      atMs >= Math.max(startMs, container.startedAtMs)
    )
      this.#publish(id, { ...container, address: "" });
    void this.#refresh(id);
  }

  /** Resolves after one attempt to read the container's current state, and never rejects. */
  #refresh(id: string): Promise<void> {
    if (this.#stopped.signal.aborted) return Promise.resolve();
    const followed = this.#entryOf(id);
    followed.isStale = true;
    followed.inspection ??= this.#inspect(id, followed);
    return followed.inspection;
  }

  async #inspect(id: string, followed: FollowedContainer): Promise<void> {
    const { engine, clock } = this.#options;
    try {
      while (followed.isStale) {
        followed.isStale = false;
        const container = await engine.inspect(id);
        followed.failure = undefined;
        if (!followed.isStale) this.#publish(id, container);
      }
      followed.inspection = undefined;
    } catch (error) {
      followed.failure = errorMessage(error);
      clock.after(RETRY_MS, () => {
        followed.inspection = undefined;
        void this.#refresh(id);
      });
    }
  }

  #publish(id: string, container: Container | undefined): void {
    const followed = this.#entryOf(id);
    followed.container = container;
    if (container === undefined) this.#followed.delete(id);
    if (!this.#stopped.signal.aborted) this.#options.onChange(id, container, followed.signals);
  }

  #entryOf(id: string): FollowedContainer {
    const followed = this.#followed.get(id) ?? {
      container: undefined,
      signals: [],
      isStale: false,
      inspection: undefined,
      failure: undefined,
    };
    this.#followed.set(id, followed);
    return followed;
  }
}
