import type { Random } from "../shared/core/random.ts";
import type { PullCounts } from "./cluster-view.ts";
import type { ChangeBatch, Heartbeat } from "./core/messages.ts";
import { type PullKind, PullScheduler } from "./core/pull-scheduler.ts";
import type { PullSlots } from "./core/pull-slots.ts";
import { ReceivedChanges } from "./core/received-changes.ts";

/** The wait for reordered messages before a pull. Jitter adds up to 100 %, so that replicas do not pull at once. */
const GAP_WAIT_MS = 100;

const UNHEARD_AFTER_MS = 5_000;

/** The interval between full comparisons with a peer, with ±50 % jitter so that replicas do not compare at once. */
const COMPARE_EVERY_MS = 60_000;

/** The minimum pause between two comparisons with a peer, because each comparison reads all instances. */
const COMPARE_AGAIN_MS = 5_000;

/** After a reconnection, the peers' heartbeats arrive within this time, and show which changes their logs can supply. */
const HEARD_WITHIN_MS = 2_000;

export class PeerSyncState {
  readonly received: ReceivedChanges;
  readonly catchUp: PullScheduler;
  /** The monotonic time of the peer's last message or, before any message, of its first mention by another replica. */
  heardAtMs: number;
  /** False for a replica that was only mentioned by others. */
  #hasSpoken = false;
  /** The number of full comparisons that found changes which normal replication had missed. */
  mismatchCount = 0;
  loadCount = 0;
  repairCount = 0;
  /** Whether the peer's current run has sent a heartbeat. */
  hasSentHeartbeat = false;
  /** Whether no comparison with the peer's current run has ended. */
  isNew = true;
  /** The epoch of the peer's latest message. */
  #spokenEpoch = 0;
  #echo: { readonly epoch: number; readonly aheadMs: number } | undefined;
  #comparedAtMs = Number.NEGATIVE_INFINITY;
  #compareAtMs = Number.POSITIVE_INFINITY;
  readonly #random: Random;

  /** @param wake schedules a check for due pulls at the given time */
  constructor(
    replicaId: string,
    nowMs: number,
    random: Random,
    slots: PullSlots,
    wake: (dueMs: number) => void,
    ownEpoch: number,
  ) {
    this.received = new ReceivedChanges(replicaId);
    this.catchUp = new PullScheduler(random, slots, wake, ownEpoch);
    this.heardAtMs = nowMs;
    this.#random = random;
  }

  get pulls(): PullCounts {
    return { ...this.catchUp.counts, loadCount: this.loadCount, repairCount: this.repairCount };
  }

  /** Whether the peer has sent a message recently, so that it can be pulled from. */
  isHeard(nowMs: number): boolean {
    return this.#hasSpoken && this.isAwaited(nowMs);
  }

  /** Whether to wait for the peer's missing changes. Indirect contact is enough, as other replicas can relay them. */
  isAwaited(nowMs: number): boolean {
    return nowMs - this.heardAtMs < UNHEARD_AFTER_MS;
  }

  /** Whether every change that the peer is known to have made has arrived. */
  get isFullyReceived(): boolean {
    return this.received.isLoaded && this.received.lag === 0;
  }

  /** Whether the peer's own log can supply all of its changes that are missing. Otherwise, only a load can. */
  canFollowLog(nowMs: number): boolean {
    if (!this.received.isLoaded) return false;
    return this.received.lag === 0 || (this.isHeard(nowMs) && !this.catchUp.isFailing);
  }

  /** Records a message from the peer. @returns whether the message belongs to the peer's latest epoch */
  spoke(epoch: number, seq: number, nowMs: number): boolean {
    const wasHeard = this.isHeard(nowMs);
    this.heardAtMs = nowMs;
    this.#hasSpoken = true;
    if (epoch > this.#spokenEpoch) {
      this.catchUp.cancel();
      [this.#spokenEpoch, this.hasSentHeartbeat, this.isNew] = [epoch, false, true];
    } else if (!wasHeard) {
      // Other replicas relay the peer's changes, but not the peer's guesses about our instances.
      this.compare(nowMs);
    }
    return this.received.recordReportedPosition(epoch, seq);
  }

  /** Schedules a comparison for what the logs do not repair, after they have had their turn. */
  reconnected(nowMs: number): void {
    this.#comparedAtMs = Math.max(this.#comparedAtMs, nowMs + HEARD_WITHIN_MS - COMPARE_AGAIN_MS);
    this.compare(nowMs);
  }

  /** @returns the batches to apply now */
  batch(batch: ChangeBatch, nowMs: number): readonly ChangeBatch[] {
    const ready = this.received.batch(batch);
    if (this.received.lag > 0) this.want("changes", nowMs);
    return ready;
  }

  /** Handles a heartbeat, which follows all changes that it reports, unless they were lost. */
  beat({ sentMs }: Heartbeat, nowMs: number): void {
    if (sentMs !== undefined) this.#echo = { epoch: this.received.epoch, aheadMs: sentMs - nowMs };
    this.hasSentHeartbeat = true;
    if (this.received.lag > 0) this.want("changes", nowMs);
    if (this.isNew && !this.catchUp.isUnderWay) this.want("differences", nowMs);
    this.catchUp.wakeForNext();
  }

  echoMs(nowMs: number): number | undefined {
    return this.#echo?.epoch === this.received.epoch ? nowMs + this.#echo.aheadMs : undefined;
  }

  want(kind: PullKind, dueMs: number): void {
    this.catchUp.schedulePull(kind, dueMs + GAP_WAIT_MS * (1 + this.#random()));
  }

  /** Schedules a full comparison, at least `COMPARE_AGAIN_MS` after the previous one. */
  compare(nowMs: number): void {
    this.want("differences", Math.max(nowMs, this.#comparedAtMs + COMPARE_AGAIN_MS));
  }

  compared(nowMs: number): void {
    this.isNew = false;
    this.#comparedAtMs = nowMs;
    this.#compareAtMs = nowMs + COMPARE_EVERY_MS * (0.5 + this.#random());
  }

  /** Cancels pulls from a silent peer, or schedules the periodic comparison. Called each second. */
  review(nowMs: number): void {
    if (!this.isHeard(nowMs)) this.catchUp.cancel();
    else if (nowMs >= this.#compareAtMs) this.compare(nowMs);
  }
}
