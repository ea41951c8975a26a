import type { Random } from "../../../core/model/random.ts";
import { CatchUp } from "../../../core/replication/catch-up.ts";
import type { ChangeBatch, PullWant } from "../../../core/replication/messages.ts";
import type { PullSlots } from "../../../core/replication/pull-slots.ts";
import { ReceivedChanges } from "../../../core/replication/received-changes.ts";
import type { PullCounts } from "../../../ports/cluster-view.ts";

/** Wait for reordered messages before asking; up to doubled at random, so that replicas do not ask at once. */
const GAP_WAIT_MS = 100;

/** After this long a silence its messages may not reach us at all. */
const UNHEARD_AFTER_MS = 5_000;

/** How often all instances are compared with those of a peer; varied by half, so that replicas do so in turn. */
const COMPARE_EVERY_MS = 60_000;

/** Shortest pause between two comparisons with a peer: each reads all instances. */
const COMPARE_AGAIN_MS = 5_000;

/** Another replica, as far as its changes are concerned. */
export class Peer {
  readonly received: ReceivedChanges;
  readonly catchUp: CatchUp;
  /** Monotonic time of its last message; before the first, of its first mention by another replica. */
  heardAtMs: number;
  /** False for a replica that was only mentioned by others. */
  #hasSpoken = false;
  /** Instances that only a comparison brought. */
  mismatchCount = 0;
  loadCount = 0;
  repairCount = 0;
  #wasBehind = false;
  #echo: { readonly epoch: number; readonly aheadMs: number } | undefined;
  #comparedAtMs = Number.NEGATIVE_INFINITY;
  #compareAtMs = Number.POSITIVE_INFINITY;
  readonly #random: Random;

  /** @param wake looks for due pulls at that time */
  constructor(
    replicaId: string,
    nowMs: number,
    random: Random,
    slots: PullSlots,
    wake: (dueMs: number) => void,
  ) {
    this.received = new ReceivedChanges(replicaId);
    this.catchUp = new CatchUp(random, slots, wake);
    this.heardAtMs = nowMs;
    this.#random = random;
  }

  get pulls(): PullCounts {
    return { ...this.catchUp.counts, loadCount: this.loadCount, repairCount: this.repairCount };
  }

  /** Whether it can be asked. */
  isHeard(nowMs: number): boolean {
    return this.#hasSpoken && this.isAwaited(nowMs);
  }

  /** Whether its missing changes are waited for. Replicas that were only mentioned count: others have them. */
  isAwaited(nowMs: number): boolean {
    return nowMs - this.heardAtMs < UNHEARD_AFTER_MS;
  }

  /** True when no reported change is missing. */
  get isSynced(): boolean {
    return this.received.isLoaded && this.received.lag === 0;
  }

  /** Any message of a run of it. @returns whether that run is the latest one */
  spoke(epoch: number, seq: number, nowMs: number): boolean {
    // What it sent during a silence is lost.
    if (!this.isHeard(nowMs)) this.want("changes", nowMs);
    // A third replica may have passed on its changes, but without its guesses about this one's instances.
    if (!this.isHeard(nowMs) && this.received.isLoaded) this.compare(nowMs);
    this.heardAtMs = nowMs;
    this.#hasSpoken = true;
    const isNew = epoch > this.received.epoch;
    if (isNew) this.catchUp.cancel();
    if (isNew || !this.received.isLoaded) this.want("differences", nowMs);
    return this.received.heardOf(epoch, seq);
  }

  /** @returns the batches to apply now */
  batch(batch: ChangeBatch, nowMs: number): readonly ChangeBatch[] {
    const ready = this.received.batch(batch);
    if (this.received.lag > 0) this.want("changes", nowMs);
    return ready;
  }

  /** After a heartbeat: changes that were missing at the last one, too, are lost. */
  beat(nowMs: number, sentMs?: number): void {
    if (sentMs !== undefined) this.#echo = { epoch: this.received.epoch, aheadMs: sentMs - nowMs };
    const isBehind = this.received.lag > 0;
    if (isBehind && this.#wasBehind) this.want("changes", nowMs);
    this.#wasBehind = isBehind;
  }

  /** See `ReceivedPosition.echoMs`. */
  echoMs(nowMs: number): number | undefined {
    return this.#echo?.epoch === this.received.epoch ? nowMs + this.#echo.aheadMs : undefined;
  }

  want(kind: PullWant["kind"], dueMs: number): void {
    this.catchUp.want(kind, dueMs + GAP_WAIT_MS * (1 + this.#random()));
  }

  /** Compares all instances soon, but not right after the last time. */
  compare(nowMs: number): void {
    this.want("differences", Math.max(nowMs, this.#comparedAtMs + COMPARE_AGAIN_MS));
  }

  compared(nowMs: number): void {
    this.#comparedAtMs = nowMs;
    this.#compareAtMs = nowMs + COMPARE_EVERY_MS * (0.5 + this.#random());
  }

  /** Called each second. */
  review(nowMs: number): void {
    if (!this.isHeard(nowMs)) this.catchUp.cancel();
    else if (nowMs >= this.#compareAtMs) this.compare(nowMs);
  }
}
