import { setImmediate as nextTurn } from "node:timers/promises";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import {
  type Container,
  type ListedContainer,
  MAX_GRACE_SECONDS,
  matchesListing,
  type SentSignal,
} from "./core/container.ts";
import type { ContainerExit } from "./core/container-exit.ts";
import { NETWORK_NAME } from "./core/subnet.ts";
import type { DockerEngine } from "./io/engine.ts";
import type { EngineEvent } from "./io/engine-responses.ts";
import type { HostProcesses } from "./io/host-processes.ts";
import { UnseenChanges } from "./unseen-changes.ts";

const RETRY_MS = 500;

/** The interval of the checks while Docker is unreachable. Docker needs longer to pass an address to another container. */
const VERIFY_MS = 50;

/** The interval of full comparisons, which detect a hanging engine and repair the effect of lost events. */
const COMPARE_MS = 30_000;

/** Docker replays at most 256 events of this period, so that a stop that began while the agent was away is completed. */
const REPLAY_MS = MAX_GRACE_SECONDS * 1_000;

/** Limits the load that a full comparison puts on the engine. */
const PARALLEL_INSPECTIONS = 8;

/** The number of recent signals that are kept for each container. A stop sends at most three. */
const MAX_SIGNALS = 8;

export interface EngineFollowerOptions {
  readonly engine: DockerEngine;
  readonly processes: HostProcesses;
  readonly clock: Clock;
  readonly log: Log;
  /** @param container `undefined` if the container was removed */
  onChange(id: string, container: Container | undefined, signals: readonly SentSignal[]): void;
  /** Follows the change that shows the exit. An exit is repeated if Docker replays it, or tells more about it. */
  onExit?(id: string, exit: ContainerExit): void;
}

interface FollowedContainer {
  container: Container | undefined;
  signals: readonly SentSignal[];
  /** The latest `die` and `oom` events. An inspection shows neither once the container has restarted or is removed. */
  died?: Pick<ContainerExit, "code" | "atMs"> | undefined;
  outOfMemoryAtMs?: number;
  connectedAtMs: number | undefined;
  /** When the inspection that returned `container` began. That state already reflects all earlier events. */
  inspectedAtMs: number;
  /** Whether the last list showed that the container has no address on the bridge, and no event has arrived since. */
  isOffBridge: boolean;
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
  readonly #unseen: UnseenChanges;
  #problem: string | undefined;
  #seesProcesses = false;
  /** Set while the agent may have missed events. */
  #stopVerifying: (() => void) | undefined;

  constructor(options: EngineFollowerOptions) {
    this.#options = options;
    this.#unseen = new UnseenChanges(options.processes);
  }

  /** Why the agent's view of the containers may be outdated. */
  get problem(): string | undefined {
    return this.#problem ?? [...this.#followed.values()].find(({ failure }) => failure)?.failure;
  }

  get isConnected(): boolean {
    return this.#problem === undefined;
  }

  /** All of the host's containers, including those outside the mesh. */
  get containers(): Container[] {
    return [...this.#followed.values()].flatMap(({ container }) => container ?? []);
  }

  /** Resolves after the first attempt to read all containers. */
  start(): Promise<void> {
    return new Promise((resolve) => void this.#run(resolve));
  }

  stop(): void {
    this.#stopped.abort();
    this.#stopVerifying?.();
  }

  #dropDoubtful(): void {
    for (const container of this.#unseen.findDoubtful(this.containers)) {
      this.#options.log.warn(
        { container: container.name },
        "the container may have lost its address, and leaves the mesh until Docker responds",
      );
      this.#presumeExited(container);
      void this.#refresh(container.id);
    }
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
            "the agent has lost its connection to Docker, and keeps serving the containers that are unchanged",
          );
        this.#problem = errorMessage(error);
        if (!signal.aborted)
          this.#stopVerifying ??= repeatEvery(clock, VERIFY_MS, () => this.#dropDoubtful());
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
      this.#handle(event);
    throw new Error("Docker has ended its event stream");
  }

  async #keepComparing(signal: AbortSignal, onCompared: () => void): Promise<void> {
    const { engine, clock, log } = this.#options;
    for (let isFirst = true; ; isFirst = false) {
      const due = this.#compare(await engine.list(), isFirst).values();
      await Promise.all(
        Array.from({ length: PARALLEL_INSPECTIONS }, async () => {
          for (const id of due) await this.#refresh(id);
        }),
      );
      signal.throwIfAborted();
      if (this.#problem !== undefined) log.info({}, "the agent is connected to Docker again");
      this.#problem = undefined;
      this.#stopVerifying?.();
      this.#stopVerifying = undefined;
      this.#unseen.noteInSync();
      onCompared();
      await pause(clock, COMPARE_MS, signal);
    }
  }

  /** Returns the containers that need an inspection. */
  #compare(list: ReadonlyMap<string, ListedContainer>, isFirst: boolean): string[] {
    const due: string[] = [];
    const projects = new Set(
      [...list.values()].flatMap(({ isUnrelated, project }) =>
        isUnrelated ? [] : (project ?? []),
      ),
    );
    for (const id of new Set([...this.#followed.keys(), ...list.keys()])) {
      const [listed, followed] = [list.get(id), this.#entryOf(id)];
      followed.isOffBridge = listed?.address === "";
      // An unrelated container that hangs in Docker must not delay the agent's start.
      if (listed?.isUnrelated && !projects.has(listed.project ?? "") && !followed.container) {
        // It can share a network with a closed container, or its project can join later.
        void this.#refresh(id);
      } else if (isFirst || !matchesListing(followed.container, listed)) due.push(id);
    }
    return due;
  }

  #handle({ Type, Action, Actor: { ID, Attributes }, timeNano }: EngineEvent): void {
    const id = Type === "network" ? Attributes["container"] : ID;
    if (!id) return;
    if (Type === "network" && Attributes["name"] !== NETWORK_NAME) return void this.#refresh(id);
    const atMs = timeNano / 1e6;
    const followed = this.#entryOf(id);
    const { container, signals } = followed;
    followed.isOffBridge = false;
    // Older engines set StartedAt after the process has started, so only this event precedes all of its calls.
    if (Action === "connect") followed.connectedAtMs = Math.floor(atMs);
    // A later lack of memory is that of the new process.
    if (Action === "start") followed.died = undefined;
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
      atMs >= Math.max(followed.inspectedAtMs, container.startedAtMs)
    )
      this.#presumeExited(container);
    if (Action === "die" || Action === "oom") this.#noteExit(id, Action, Attributes, atMs);
    void this.#refresh(id);
  }

  /** Docker may report the lack of memory before or after the exit. */
  #noteExit(
    id: string,
    action: "die" | "oom",
    attributes: Record<string, string>,
    atMs: number,
  ): void {
    const followed = this.#entryOf(id);
    const code = Number(attributes["exitCode"]);
    if (action === "oom") followed.outOfMemoryAtMs = atMs;
    else if (Number.isInteger(code) && code >= 0) followed.died = { code, atMs };
    const { died, outOfMemoryAtMs, signals } = followed;
    if (died !== undefined) this.#options.onExit?.(id, { ...died, outOfMemoryAtMs, signals });
  }

  /** Until an inspection tells more, the container gets no requests, and no signal that could reach its next process. */
  #presumeExited(container: Container): void {
    this.#publish(container.id, { ...container, state: "exited", address: "" });
  }

  /** Takes a container's address from its previous holder, whose events may have been lost. */
  #claimAddress({ id, address }: Container): void {
    if (address === "") return;
    for (const { container: other } of this.#followed.values()) {
      if (other?.address !== address || other.id === id) continue;
      this.#presumeExited(other);
      this.#options.clock.after(RETRY_MS, () => void this.#refresh(other.id));
    }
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
        const beganAtMs = clock.wallMs();
        const container = await engine.inspect(id);
        // With `--rm`, the event with the exit code can arrive in the same turn as the news that the container is gone.
        if (container === undefined) await nextTurn();
        followed.failure = undefined;
        if (followed.isStale) continue;
        followed.inspectedAtMs = beganAtMs;
        if (container === undefined) this.#publish(id, undefined);
        else this.#accept(container, followed);
      }
      followed.inspection = undefined;
    } catch (error) {
      // Docker can never inspect a container with damaged storage. The next comparison tries again.
      if (followed.isOffBridge) return this.#publish(id, undefined);
      followed.failure = errorMessage(error);
      clock.after(RETRY_MS, () => {
        followed.inspection = undefined;
        void this.#refresh(id);
      });
    }
  }

  #accept(container: Container, { connectedAtMs }: FollowedContainer): void {
    // After one visible process, an invisible one has only just exited.
    this.#seesProcesses ||= this.#options.processes.isVisible(container);
    const pid = this.#seesProcesses ? container.pid : 0;
    if (this.#problem === undefined) this.#unseen.noteInSync();
    this.#claimAddress(container);
    this.#publish(container.id, { ...container, pid, connectedAtMs });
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
      connectedAtMs: undefined,
      inspectedAtMs: 0,
      isOffBridge: false,
      isStale: false,
      inspection: undefined,
      failure: undefined,
    };
    this.#followed.set(id, followed);
    return followed;
  }
}
