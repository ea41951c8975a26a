import type { Principal } from "../../../../ports/authorizer.ts";
import type { Clock } from "../../../../ports/clock.ts";
import { pause } from "../../../../timing/pause.ts";
import { SharedRuns } from "../../reads/pace.ts";
import { hashIn, hashOfBody, indexOf } from "./consul-index.ts";

/** Making an answer takes at most a sixth of the time while others wait for the next one. */
const REST_FACTOR = 5;

/** The largest answers need less; one that took longer has met a stalled machine. */
const MAX_REST_MS = 5_000;

/** A change that another replica had this long ago has arrived here, or is lost. */
const RECENT_MS = 3_000;

/** Far more changes than happen between a response and the next query. */
const MAX_HASHES = 32;

const EMPTY = /^(\[\]|\{\}|null|\{"consul":\[\]\})$/;

/** Without a reason, each end would cost an error with its stack. */
const UNWANTED = "no query waits any more";

/** What an answer is made of. */
export interface AnswerState {
  /** Writes its JSON. */
  make(): Promise<Buffer>;
  readonly version: number;
  /** Whether what is not listed does not exist. */
  readonly isComplete: boolean;
}

/** The services that an answer is about. */
export interface AnswerSource {
  /**
   * At once when `version` is not the present one, else at the next change, or when `signal` aborts.
   * @throws MeshError when the caller may not see them
   */
  since(caller: Principal, version: number, signal: AbortSignal): Promise<AnswerState>;
  /** It is about what this agent keeps: always complete, and made anew for each query, as checks report more than a state. */
  readonly isOwn?: boolean;
}

/** An answer to blocking queries: made once for all that wait for it, and news only when its text is another one. */
export class SharedAnswer {
  readonly #clock: Clock;
  readonly #source: AnswerSource;
  /** Hashes of its latest bodies, the present one last. */
  #hashes: number[] = [];
  readonly #updates = new SharedRuns((state: AnswerState) => this.#update(state));
  readonly #waits = new Set<() => void>();
  /** Ends the wait for the next change when no query needs it any more. */
  #stop = AbortSignal.abort();
  #giveUp = (): void => {};
  #version = -1;
  #readyAtMs = 0;
  body: Buffer = Buffer.alloc(0);
  /** Consul's index: grows when the body changes. 0 before the first one. */
  #index = 0;
  isComplete = false;

  constructor(clock: Clock, source: AnswerSource) {
    this.#clock = clock;
    this.#source = source;
  }

  get isWaitedFor(): boolean {
    return this.#waits.size > 0;
  }

  /** `[]`, `{}`, `null`, or only the name of the servers. */
  get isEmpty(): boolean {
    return this.body.length < 16 && EMPTY.test(this.body.toString());
  }

  /** Whether a client with this index has the present body, from whichever replica. */
  isAt(index: number): boolean {
    return index > 0 && this.#index > 0 && hashIn(index) === hashIn(this.#index);
  }

  /** Whether such a client has a body that this replica has had too, or none. */
  hasHad(index: number): boolean {
    return index === 0 || this.#hashes.includes(hashIn(index));
  }

  /** Whether its body may be newer than this replica's. */
  mayBeBehind(index: number): boolean {
    return !this.hasHad(index) && index >= indexOf(0, this.#clock.wallMs() - RECENT_MS, 0);
  }

  /** The index for a client that has `known`. */
  indexAfter(known: number): number {
    if (this.isAt(known)) return known;
    return this.#index > known ? this.#index : indexOf(hashIn(this.#index), 0, known);
  }

  /**
   * Looks at the present services.
   * @param known the index that the caller has; if it is the present one, `change` tells of the next one
   * @throws MeshError when the caller may not see them
   */
  async refresh(caller: Principal, known: number, signal: AbortSignal): Promise<void> {
    const state = await this.#source.since(caller, -1, signal);
    if (this.isAt(known) || this.#isCurrent(state)) this.#noteComplete(state);
    else await this.#updates.run(state);
  }

  /** Resolves when the body or `isComplete` may be another one, or `late` aborts. */
  change(caller: Principal, late: AbortSignal): Promise<void> {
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

  /** Looks at each change until one concerns the answer. Any may while it is incomplete: the replica may have caught up. */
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
      // This caller may not see them any more; each of the others finds out for itself.
    }
    stop.abort(UNWANTED);
    for (const resolve of this.#waits) resolve();
    this.#waits.clear();
  }

  #isCurrent({ version }: AnswerState): boolean {
    return version === this.#version && !this.#source.isOwn;
  }

  #noteComplete({ isComplete }: AnswerState): void {
    this.isComplete = isComplete || this.#source.isOwn === true;
  }

  async #update(state: AnswerState): Promise<void> {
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
      this.#index = indexOf(hash, this.#clock.wallMs(), this.#index);
    }
    const nowMs = this.#clock.nowMs();
    this.#readyAtMs = nowMs + Math.min(MAX_REST_MS, REST_FACTOR * (nowMs - startedAtMs));
  }

  async #rest(): Promise<void> {
    const delayMs = this.#readyAtMs - this.#clock.nowMs();
    if (delayMs > 0) await pause(this.#clock, delayMs);
  }
}
