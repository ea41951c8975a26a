import { Backoff } from "../../shared/core/backoff.ts";
import type { Random } from "../../shared/core/random.ts";
import type { PullChunk, PullRequest, PullSelection } from "./messages.ts";
import { PullSession, type PullSessionState } from "./pull-session.ts";
import type { PullSlots } from "./pull-slots.ts";

/** The retry delay when this replica has reached its limit of concurrent pulls. */
const SLOT_WAIT_MS = 50;

/** A comparison comes first, because it also brings the changes that the peer's log has discarded. */
const KINDS = ["differences", "changes"] as const;

export type PullKind = (typeof KINDS)[number];

export interface PullPlan {
  /** Whether the pull may bring a large part of the state. */
  readonly isLoad: boolean;
  /** Called once the pull may begin. */
  begin(): Omit<PullRequest, "session" | "chunk">;
}

/** Schedules and runs the pulls of missing state from one peer, one session at a time. */
export class PullScheduler {
  /** The number of pulls since startup, by kind. */
  readonly counts: Record<PullKind, number> = { changes: 0, differences: 0 };
  readonly #backoff: Backoff;
  readonly #slots: PullSlots;
  readonly #wake: (dueMs: number) => void;
  readonly #dueMs = new Map<PullKind, number>();
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #running: { readonly kind: PullKind; readonly isLoad: boolean; session: PullSession } | undefined;
  #sessionId: number;

  /**
   * @param wake schedules a call of `tick` at the given time
   * @param epoch this replica's epoch. Session ids count from it, because the peer may still hold those of an earlier run.
   */
  constructor(random: Random, slots: PullSlots, wake: (dueMs: number) => void, epoch: number) {
    this.#backoff = new Backoff(random);
    this.#slots = slots;
    this.#wake = wake;
    this.#sessionId = epoch;
  }

  get isUnderWay(): boolean {
    return this.#running !== undefined;
  }

  get isFailing(): boolean {
    return this.#backoff.failures > 0;
  }

  /** Schedules a pull. If a session is running, the pull waits for its end. */
  schedulePull(kind: PullKind, dueMs: number): void {
    this.#dueMs.set(kind, Math.min(dueMs, this.#dueMs.get(kind) ?? dueMs));
    this.wakeForNext();
  }

  /** Cancels the running and the scheduled pulls, because the peer has restarted or left. */
  cancel(): void {
    this.#dueMs.clear();
    this.#end();
    this.#backoff.reset();
    this.#notBeforeMs = Number.NEGATIVE_INFINITY;
  }

  /** @param plan returns `undefined` if such a pull is not needed any more. @returns the requests to send now */
  tick(nowMs: number, plan: (kind: PullKind) => PullPlan | undefined): readonly PullRequest[] {
    if (this.#running?.session.isExhausted(nowMs) === true) this.failed(nowMs);
    for (const kind of KINDS) {
      const dueMs = Math.max(this.#notBeforeMs, this.#dueMs.get(kind) ?? Number.POSITIVE_INFINITY);
      if (this.#running === undefined && nowMs >= dueMs) this.#begin(kind, plan(kind), nowMs);
    }
    const requests = this.#running?.session.takeRequests(nowMs) ?? [];
    this.wakeForNext();
    return requests;
  }

  /** @returns the running session if the chunk belongs to it. Call `continueWith` once that is complete. */
  accept(chunk: PullChunk, nowMs: number): PullSession | undefined {
    const running = this.#running;
    if (running?.session.request.session !== chunk.session) return undefined;
    const state = running.session.accept(chunk);
    if (state !== "more" && state !== "done") return void this.failed(nowMs, state);
    if (running.isLoad) this.#slots.loadProgressed(nowMs);
    return running.session;
  }

  /** @param want the pull's next session; `undefined` if the pull has succeeded */
  continueWith(want: PullSelection | undefined): void {
    const running = this.#running;
    if (running !== undefined && want !== undefined) {
      running.session = this.#open({ ...running.session.request, want });
      return;
    }
    this.#backoff.reset();
    this.#end();
  }

  /** Schedules a retry of the failed pull. After `too-old`, the retry requests differences instead of changes. */
  failed(nowMs: number, state: PullSessionState = "broken"): void {
    const kind = this.#running?.kind;
    if (kind === undefined) return;
    this.#notBeforeMs = nowMs + this.#backoff.nextMs();
    this.#end();
    this.schedulePull(state === "too-old" ? "differences" : kind, nowMs);
  }

  #begin(kind: PullKind, plan: PullPlan | undefined, nowMs: number): void {
    this.#dueMs.delete(kind);
    if (plan === undefined) return;
    if (!this.#slots.take(plan.isLoad, nowMs))
      return void this.#dueMs.set(kind, nowMs + SLOT_WAIT_MS);
    this.#running = { kind, isLoad: plan.isLoad, session: this.#open(plan.begin()) };
    this.counts[kind]++;
  }

  #open(request: Omit<PullRequest, "session" | "chunk">): PullSession {
    return new PullSession({ ...request, session: ++this.#sessionId, chunk: 0 });
  }

  #end(): void {
    if (this.#running === undefined) return;
    this.#slots.release(this.#running.isLoad);
    this.#running = undefined;
    this.wakeForNext();
  }

  /** Also call this when the peer is heard again, because no request is repeated to a silent peer. */
  wakeForNext(): void {
    if (this.#running !== undefined) this.#wake(this.#running.session.dueMs);
    else if (this.#dueMs.size > 0)
      this.#wake(Math.max(this.#notBeforeMs, Math.min(...this.#dueMs.values())));
  }
}
