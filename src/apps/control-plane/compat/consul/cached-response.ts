import type { Principal } from "../../../../shared/listener/authorizer.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { CoalescingRunner } from "../../../../shared/timing/coalescing-runner.ts";
import { pause } from "../../../../shared/timing/pause.ts";
import { bodyHashOfIndex, buildConsulIndex, hashOfBody } from "./consul-index.ts";

/** The pause between rebuilds as a multiple of the build time, so that building uses at most a sixth of the time. */
const REST_FACTOR = 5;

/** The maximum pause between two rebuilds of a response. Only a stalled machine needs such a long pause. */
const MAX_REST_MS = 5_000;

/** The time within which a peer's change either arrives at this replica or is lost. */
const RECENT_MS = 3_000;

/** How many recent body hashes to keep. Far fewer changes occur between a response and the client's next query. */
const MAX_HASHES = 32;

const EMPTY = /^(\[\]|\{\}|null|\{"consul":\[\]\})$/;

/** A constant abort reason, because `abort()` without a reason allocates an error with a stack trace. */
const UNWANTED = "no query waits any more";

export interface ResponseSnapshot {
  make(): Promise<Buffer>;
  readonly version: number;
  /** Whether the data is authoritative: an instance that is not listed does not exist. */
  readonly isComplete: boolean;
}

export interface ResponseSource {
  /**
   * Resolves immediately if `version` is outdated, and otherwise at the next change or when `signal` aborts.
   * @throws MeshError if the caller may not read the services
   */
  since(caller: Principal, version: number, signal: AbortSignal): Promise<ResponseSnapshot>;
  /**
   * Set for data that is local to the Consul agent. Such a response always counts as complete. It is rebuilt for each
   * query, because a check's output can change without a new version.
   */
  readonly isOwn?: boolean;
}

/** A response shared by identical blocking queries. It is built once per change, and a new body wakes the queries. */
export class CachedResponse {
  readonly #clock: Clock;
  readonly #source: ResponseSource;
  /** The hashes of the most recent bodies, oldest first. */
  #hashes: number[] = [];
  readonly #updates = new CoalescingRunner((state: ResponseSnapshot) => this.#update(state));
  readonly #waits = new Set<() => void>();
  /** Aborted when no more queries are waiting for a change. */
  #stop = AbortSignal.abort();
  #giveUp = (): void => {};
  #version = -1;
  #readyAtMs = 0;
  body: Buffer = Buffer.alloc(0);
  /** The Consul index, which grows when the body changes. It is 0 until the first body is built. */
  #index = 0;
  isComplete = false;

  constructor(clock: Clock, source: ResponseSource) {
    this.#clock = clock;
    this.#source = source;
  }

  get isWaitedFor(): boolean {
    return this.#waits.size > 0;
  }

  /** Whether the body is `[]`, `{}`, `null`, or lists only the `consul` service. */
  get isEmpty(): boolean {
    return this.body.length < 16 && EMPTY.test(this.body.toString());
  }

  /** Whether a client with this index, from any replica, already has the current body. */
  isAt(index: number): boolean {
    return index > 0 && this.#index > 0 && bodyHashOfIndex(index) === bodyHashOfIndex(this.#index);
  }

  /** Whether `index` is 0 or belongs to a body that this replica built recently. */
  hasHad(index: number): boolean {
    return index === 0 || this.#hashes.includes(bodyHashOfIndex(index));
  }

  /** Whether a client with this index may have a newer body than this replica. */
  mayBeBehind(index: number): boolean {
    return !this.hasHad(index) && index >= buildConsulIndex(0, this.#clock.wallMs() - RECENT_MS, 0);
  }

  /** Returns the Consul index to send to a client whose query had the index `known`. */
  indexAfter(known: number): number {
    if (this.isAt(known)) return known;
    return this.#index > known
      ? this.#index
      : buildConsulIndex(bodyHashOfIndex(this.#index), 0, known);
  }

  /**
   * Rebuilds the body if it is outdated.
   * @param known the caller's index; if it is current, the rebuild is left to `waitForChange`
   * @throws MeshError if the caller may not read the services
   */
  async refresh(caller: Principal, known: number, signal: AbortSignal): Promise<void> {
    const state = await this.#source.since(caller, -1, signal);
    if (this.isAt(known) || this.#isCurrent(state)) this.#noteComplete(state);
    else await this.#updates.run(state);
  }

  /** Resolves when the body or `isComplete` may have changed, or when `late` aborts. */
  waitForChange(caller: Principal, late: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      this.#waits.add(resolve);
      const leave = (): void => {
        this.#waits.delete(resolve);
        if (this.#waits.size === 0) this.#giveUp();
        resolve();
      };
      late.addEventListener("abort", leave, { once: true });
      if (this.#stop.aborted) void this.#follow(caller);
    });
  }

  /**
   * Rebuilds the body after each change until the body differs. While the response is incomplete, every change wakes
   * the waiting queries, because the replica may have caught up.
   */
  async #follow(caller: Principal): Promise<void> {
    const stop = new AbortController();
    this.#stop = stop.signal;
    this.#giveUp = () => stop.abort(UNWANTED);
    const [index, { isComplete }] = [this.#index, this];
    try {
      do {
        await this.#source.since(caller, this.#version, stop.signal);
        await this.#rest();
        if (stop.signal.aborted) return;
        const state = await this.#source.since(caller, -1, stop.signal);
        await this.#updates.run(state);
      } while (this.#index === index && isComplete && this.isComplete);
    } catch {
      // This caller may have lost access. Each woken query repeats its own access check.
    }
    stop.abort(UNWANTED);
    for (const resolve of this.#waits) resolve();
    this.#waits.clear();
  }

  #isCurrent({ version }: ResponseSnapshot): boolean {
    return version === this.#version && !this.#source.isOwn;
  }

  #noteComplete({ isComplete }: ResponseSnapshot): void {
    this.isComplete = isComplete || this.#source.isOwn === true;
  }

  async #update(state: ResponseSnapshot): Promise<void> {
    if (this.#isCurrent(state)) return this.#noteComplete(state);
    const { version } = state;
    const startedAtMs = this.#clock.nowMs();
    const body = await state.make();
    this.#noteComplete(state);
    this.#version = version;
    if (this.#index === 0 || !body.equals(this.body)) {
      const hash = hashOfBody(body);
      this.body = body;
      this.#hashes = [...this.#hashes.slice(1 - MAX_HASHES), hash];
      this.#index = buildConsulIndex(hash, this.#clock.wallMs(), this.#index);
    }
    const nowMs = this.#clock.nowMs();
    this.#readyAtMs = nowMs + Math.min(MAX_REST_MS, REST_FACTOR * (nowMs - startedAtMs));
  }

  async #rest(): Promise<void> {
    const delayMs = this.#readyAtMs - this.#clock.nowMs();
    if (delayMs > 0) await pause(this.#clock, delayMs);
  }
}
