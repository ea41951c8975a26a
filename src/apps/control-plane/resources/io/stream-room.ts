import { isStorageFull, policyTrouble } from "../../../../io/nats/jetstream-trouble.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Log } from "../../../../ports/log.ts";
import { SerialQueue } from "../../../../timing/serial-queue.ts";
import { MAX_HISTORY_BYTES } from "../core/resource-history.ts";
import { MAX_REVISIONS, type NewRevision, type Revision } from "../core/revision.ts";
import { type NatsBucket, RESERVE_KEY } from "./nats-bucket.ts";
import { StreamCapacity } from "./stream-capacity.ts";

/** Less cannot be what fills a store. */
const NEGLIGIBLE_BYTES = 8 * 1024;

/** What a change takes beside its spec, and then a deletion or two. */
const RESERVE_SLACK_BYTES = 2 * 1024;

/** For a store of which only this is known: it has little room left. */
const TIGHT_BUDGET_BYTES = 1024 * 1024;

/** What other streams take is only learnt from a refusal, so a lowered depth is raised rarely. */
const RAISE_AFTER_MS = 60 * 60 * 1_000;

/** Of the budget; the rest keeps the depth from going up and down. */
const RAISE_UP_TO_SHARE = 0.75;

/** More would only queue in NATS. */
const REMOVALS_AT_ONCE = 64;

export interface RoomOptions {
  /** For replaced revisions. Smaller in tests. */
  readonly historyBytes?: number | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Keeps replaced revisions from filling NATS, by the number of them that the stream keeps per key. NATS itself
 * then spares the latest of each, whichever replicas write or trim at once, and however stale their view.
 *
 * A full server refuses even a deletion. It accepts the message that takes it over its limit, so a reserve
 * larger than any message is kept, whose removal always brings it back below.
 */
export class StreamRoom {
  readonly #bucket: NatsBucket;
  readonly #options: RoomOptions;
  readonly #capacity: StreamCapacity;
  /** The attempt to free storage that is under way, which all waiting writes share. Never rejects. */
  #freeing: Promise<boolean> | undefined;
  #reserving: Promise<void> | undefined;
  readonly #turns = new SerialQueue();
  #freedCount = 0;
  /** After a failure, only a refusal or the next `tend` tries again. */
  #hasFailed = false;
  #steady = { depth: 0, sinceMs: 0 };
  readonly #warned = new Set<string>();

  constructor(bucket: NatsBucket, options: RoomOptions) {
    this.#bucket = bucket;
    this.#options = options;
    this.#capacity = new StreamCapacity(bucket);
  }

  /** As `NatsBucket.put`, with room made for it. */
  put(change: NewRevision, previous: number): Promise<Revision | undefined> {
    return this.#inTurn(() => this.#put(change, previous));
  }

  /** In a tight store, no write may be under way while the reserve that covers it is released. */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#capacity.isTight ? this.#turns.run(work) : work();
  }

  async #put(change: NewRevision, previous: number): Promise<Revision | undefined> {
    const write = (): Promise<Revision | undefined> => this.#bucket.put(change, previous);
    const bytes = roomFor(change);
    const writeWithin = (): Promise<Revision | undefined> =>
      this.#reserveFor(bytes).then(() => this.#capacity.within(bytes, write));
    await this.#keepBudget(bytes);
    try {
      return await this.#withRoom(change.spec === undefined ? write : writeWithin);
    } catch (error) {
      if (!isStorageFull(error)) throw error;
      // Also for a change that stays refused: the leader's lease needs the room.
      await this.#release();
      if (change.spec !== undefined) throw error;
      return write();
    }
  }

  /** Rejects unless NATS has room for a change of this size now. */
  async rehearse(change: NewRevision): Promise<void> {
    await this.#reserve(roomFor(change));
    // Refused if the first took the server over its limit.
    await this.#bucket.reserve(0).catch(async (error: unknown) => {
      await this.#release();
      throw error;
    });
  }

  /**
   * For what others wrote, and what operators changed.
   * @param isRefusing NATS refuses the leader's lease
   * @param isWanted a change was refused
   */
  async tend(isRefusing: boolean, isWanted: boolean): Promise<void> {
    this.#hasFailed = false;
    this.#capacity.doubt(isWanted);
    const hasHistory = this.#bucket.usage.replacedBytes > NEGLIGIBLE_BYTES;
    if (isRefusing && !(hasHistory && (await this.#halve())))
      await this.#inTurn(() => this.#release());
    await this.#keepBudget(0);
    await this.#raise().catch((error: unknown) => this.#warn(error));
  }

  get #reservedBytes(): number {
    return this.#bucket.usage.latest(RESERVE_KEY)?.bytes ?? 0;
  }

  /** Below a value that cannot be read lies the revision in force. */
  get #leastDepth(): number {
    return this.#bucket.unreadable === "" ? 1 : 2;
  }

  get #budgetBytes(): number {
    const { historyBytes = MAX_HISTORY_BYTES } = this.#options;
    const freeBytes = Math.max(0, this.#capacity.bytes - this.#bucket.usage.latestBytes);
    return Math.min(historyBytes, this.#capacity.isTight ? TIGHT_BUDGET_BYTES : freeBytes / 2);
  }

  /** Halves the history until NATS accepts the write, or there is none left. */
  async #withRoom<T>(write: () => Promise<T>): Promise<T> {
    for (;;) {
      const freedCount = this.#freedCount;
      try {
        return await write();
      } catch (error) {
        const isFreed =
          isStorageFull(error) && (this.#freedCount !== freedCount || (await this.#halve()));
        if (!isFreed) throw error;
      }
    }
  }

  async #keepBudget(moreBytes: number): Promise<void> {
    await this.#capacity.measure(moreBytes).catch((error: unknown) => this.#warn(error));
    if (this.#hasFailed || this.#bucket.usage.replacedBytes <= this.#budgetBytes) return;
    await this.#free(this.#budgetBytes);
  }

  #halve(): Promise<boolean> {
    return this.#free(this.#bucket.usage.replacedBytes / 2);
  }

  /** @returns whether anything was freed */
  #free(toBytes: number): Promise<boolean> {
    this.#freeing ??= this.#trim(toBytes)
      .catch((error: unknown) => {
        this.#hasFailed = true;
        this.#warn(error);
        return false;
      })
      .then((isFreed) => {
        this.#freeing = undefined;
        if (isFreed) this.#freedCount++;
        return isFreed;
      });
    return this.#freeing;
  }

  async #trim(toBytes: number): Promise<boolean> {
    const bucket = this.#bucket;
    const { depth: former, replacedBytes } = bucket.usage;
    const depth = Math.max(this.#leastDepth, bucket.usage.depthWithin(toBytes, MAX_REVISIONS));
    const excess = bucket.usage.beyond(depth);
    if (excess.length === 0) return false;
    if (bucket.stream.miscountsTrimming)
      await this.#removeCounted(excess).catch((error: unknown) => {
        // After any other failure a later attempt can still have them counted.
        if (policyTrouble(error).kind !== "forbidden") throw error;
        this.#warn(error);
      });
    await bucket.setDepth(depth);
    const fields = { depth, former, replacedBytes };
    this.#options.log.info(fields, "NATS keeps fewer revisions of each resource, to save storage");
    return true;
  }

  /** Removes what it can in the two ways that every server deducts from its used storage. */
  async #removeCounted(revisions: number[]): Promise<void> {
    const { stream, usage, limits, watchedRevision } = this.#bucket;
    if (!limits.allowsRemoval) {
      const below = Math.min(usage.firstWithin(this.#leastDepth), watchedRevision);
      // Below 2, NATS would purge everything.
      if (below > 1) await stream.purge({ below });
      return;
    }
    while (revisions.length > 0)
      await Promise.all(revisions.splice(-REMOVALS_AT_ONCE).map((one) => stream.remove(one)));
  }

  async #raise(): Promise<void> {
    const { usage, stream, limits } = this.#bucket;
    const nowMs = this.#options.clock.nowMs();
    if (usage.depth !== this.#steady.depth) this.#steady = { depth: usage.depth, sinceMs: nowMs };
    if (usage.depth >= MAX_REVISIONS || nowMs - this.#steady.sinceMs < RAISE_AFTER_MS) return;
    this.#steady.sinceMs = nowMs;
    this.#capacity.doubt(true);
    // There, each time that the depth falls again would cost storage for good.
    if (stream.miscountsTrimming && !limits.allowsRemoval) return;
    const limit = Math.min(MAX_REVISIONS, 2 * usage.depth);
    const depth = usage.depthToGrowWithin(RAISE_UP_TO_SHARE * this.#budgetBytes, limit);
    if (depth > usage.depth) await this.#bucket.setDepth(depth);
  }

  #reserve(bytes: number): Promise<void> {
    return this.#capacity.within(bytes, () => this.#bucket.reserve(bytes));
  }

  async #reserveFor(bytes: number): Promise<void> {
    if (this.#bucket.usage.latestBytes + bytes < NEGLIGIBLE_BYTES) return;
    // A watch does not report that another replica has released it. Only a store of unknown size relies on it.
    if (this.#capacity.isTight && (await this.#bucket.stream.last(RESERVE_KEY)) === undefined)
      this.#bucket.usage.forget(RESERVE_KEY);
    while (this.#reserving !== undefined) await this.#reserving;
    if (this.#reservedBytes >= bytes) return;
    // With a margin, so that a spec that grows does not write it each time.
    this.#reserving = this.#reserve(Math.ceil(1.25 * bytes));
    await this.#reserving.finally(() => {
      this.#reserving = undefined;
    });
  }

  /** Never rejects. */
  async #release(): Promise<void> {
    const { stream, limits } = this.#bucket;
    try {
      const reserve = await stream.last(RESERVE_KEY);
      if (reserve === undefined) return;
      if (limits.allowsRemoval) await stream.remove(reserve.revision);
      else await stream.purge({ key: RESERVE_KEY });
      this.#bucket.usage.forget(RESERVE_KEY);
    } catch (error) {
      this.#warn(error);
    }
  }

  #warn(error: unknown): void {
    const { kind, message } = policyTrouble(error);
    if (!this.#warned.has(kind))
      this.#options.log.warn({}, `cannot make room for resources in NATS: ${message}`);
    this.#warned.add(kind);
  }
}

function roomFor({ spec = "" }: NewRevision): number {
  return Buffer.byteLength(spec) + RESERVE_SLACK_BYTES;
}
