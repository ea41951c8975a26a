import type { ResourceKey } from "../../../../shared/core/resource.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { TimedOutError } from "../../../../shared/nats/within-time.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { RetriedSave } from "../../../../shared/timing/retried-save.ts";
import {
  type FetchedStoreState,
  type KnownStoreState,
  whySecurityChangeLost,
  whyStoreDiverged,
} from "../core/forks.ts";
import { isAuthenticRevision, isSecurityResource } from "../core/guards.ts";
import { ResourceHistory } from "../core/resource-history.ts";
import { isOfStore, type Revision } from "../core/revision.ts";
import type { LastGoodCopy, SavedResources, ValueSigner } from "../resource-store.ts";
import type { BucketEntry, BucketState, NatsBucket, RevisionFilter } from "./nats-bucket.ts";

/** Reading the whole stream fails when no entry arrives for this long. */
const STALL_MS = 10_000;

/** The maximum number of reads of a stream that seems incomplete and changes while it is read. */
const MAX_READS = 3;

/** The most revisions that wait for a stalled disk. Beyond that, the next save writes the whole content. */
const MAX_UNSAVED = 10_000;

export interface FollowerOptions {
  readonly bucket: string;
  readonly lastGood: LastGoodCopy;
  readonly clock: Clock;
  readonly log: Log;
  readonly signer?: ValueSigner | undefined;
}

/**
 * A replica's copy of the resources in JetStream, in memory and on disk. If the stream lacks a change that this replica
 * has seen, the stream is not trusted and the known resources continue to apply.
 */
export class NatsFollower {
  history: ResourceHistory;
  /** Why the stream is not trusted; `""` when it is. */
  alarm = "";
  /** The identity of the stream that `history` came from; 0 before the first read. */
  identity: number;
  /** If true, the next check reads the whole stream. */
  isSuspect = true;
  /** The stream's state at the last check. */
  found: BucketState | undefined;
  /** The stream's content at the last full read; kept only while the stream is not trusted. */
  untrusted: ResourceHistory | undefined;
  /** True once an operator has confirmed this replica's resources. Skips the minimum count of security changes. */
  isVouchedFor = false;
  readonly listeners = new Set<(key: ResourceKey) => void>();
  readonly untrustedListeners = new Set<(read: ResourceHistory) => void>();
  /** The last attempt to read the whole stream failed, so no changes arrive. */
  isInterrupted = false;
  readonly #saver: RetriedSave;
  readonly #options: FollowerOptions;
  /** The stream's latest revision when the watch started. */
  #startRevision = 0;
  /** The number of messages that the watch reported beyond the stream's own count, as a negative number or 0. */
  #surplus = 0;
  #stopWatch: () => void = () => undefined;
  #reading: Promise<void> | undefined;
  /** Counts connections, so that a late response on a previous connection does not start a watch. */
  #connection = 0;
  /** The revisions that the last good copy lacks; `undefined` if it may differ in other ways too. */
  #unsaved: Revision[] | undefined;

  constructor(options: FollowerOptions) {
    this.#options = options;
    const saved = options.lastGood.load();
    this.history = new ResourceHistory(saved?.revisions);
    this.identity = saved?.identity ?? 0;
    this.#saver = new RetriedSave(
      options.clock,
      () => this.#writeLastGood(),
      (err) => options.log.error({ err }, "cannot write the last good copy of policies"),
      () => options.lastGood.close?.(() => this.content()),
    );
  }

  /** Compares this copy with the stream, and reads all of it again when anything is unexpected. */
  async check(bucket: NatsBucket): Promise<void> {
    if (!this.isSuspect && this.#reading === undefined) {
      // Capture the local state first, because this replica can learn of newer revisions while it awaits the response.
      const { found: former, history } = this;
      const { lastRevision } = history;
      const { count } = bucket.usage;
      const found = await bucket.state();
      const isSame =
        found.identity === former?.identity &&
        found.depth === former.depth &&
        found.messageCount >= count + this.#surplus;
      const isExpected =
        this.alarm === ""
          ? found.lastRevision >= lastRevision
          : found.lastRevision === former?.lastRevision;
      if (found.lastRevision >= (this.found?.lastRevision ?? 0)) this.found = found;
      if (isSame && isExpected) return;
    }
    const connection = this.#connection;
    this.#reading ??= this.#readAll(bucket).finally(() => {
      if (connection !== this.#connection) return;
      this.#reading = undefined;
      this.isInterrupted = this.isSuspect && this.alarm === "";
    });
    return this.#reading;
  }

  /** Forces a full read if the watch has stalled. @param dueRevision the stream's last revision at the previous check */
  expectRevision(dueRevision: number, { pushedRevision }: NatsBucket): void {
    const seen = Math.max(this.#startRevision, pushedRevision);
    if (this.alarm !== "" || seen >= dueRevision) return;
    const fields = { lastRevision: dueRevision, seen };
    this.#options.log.warn(fields, "the watch of policies was interrupted and starts again");
    this.isSuspect = true;
  }

  content(): SavedResources {
    return { identity: this.identity, revisions: this.history.revisions() };
  }

  learn(revision: Revision): void {
    const former = this.history.kept(revision.key);
    const isCurrent = this.history.record(revision);
    this.#unsaved?.push(...this.history.kept(revision.key).filter((one) => !former.includes(one)));
    if ((this.#unsaved?.length ?? 0) > MAX_UNSAVED) this.#unsaved = undefined;
    if (!isCurrent) return;
    this.#notify(revision.key);
    this.#save();
  }

  /** Creates a filter against forged or replayed security resources. @param histories from the same stream */
  admission(...histories: readonly ResourceHistory[]): RevisionFilter {
    return (revision, isSigned) => {
      const guarding = isSecurityResource(revision.key)
        ? this.#options.signer?.guarding?.()
        : undefined;
      if (guarding === undefined) return true;
      const known = histories.flatMap((one) => one.kept(revision.key));
      return isAuthenticRevision({ ...guarding, revision, isSigned, known });
    };
  }

  /** Stops the watch after the connection has ended. */
  stop(): void {
    this.#stopWatch();
    this.#connection++;
    this.#reading = undefined;
    this.isSuspect = true;
  }

  /** Completes the last good copy. */
  close(): Promise<void> {
    return this.#saver.stop();
  }

  async #readAll(bucket: NatsBucket, attempt = 1): Promise<void> {
    this.#stopWatch();
    this.isSuspect = true;
    const { identity, history } = this;
    const knownNow = () => ({
      identity,
      lastRevision: history.lastRevision,
      latest: history.latest(),
    });
    const before = knownNow();
    const connection = this.#connection;
    const found = await bucket.state();
    this.#expectConnection(connection);
    const read = await this.#follow(bucket, found);
    // A write that was confirmed during the read may have gone to a replaced stream, and must then count as lost.
    const known = found.identity === identity ? before : knownNow();
    const why = this.#whyUntrusted(known, { ...found, history: read });
    // The read may be incomplete, because the watch may have used a NATS server that is still catching up.
    const isPartial = why !== "" && bucket.usage.count < found.messageCount;
    if (why !== "" && attempt < MAX_READS) {
      // Read again if the stream has changed: a concurrent write may have removed a revision before it was read.
      const { lastRevision } = await bucket.state();
      this.#expectConnection(connection);
      if (isPartial || lastRevision !== found.lastRevision)
        return this.#readAll(bucket, attempt + 1);
    }
    this.found = found;
    this.isSuspect = isPartial;
    this.#raise(why);
    this.untrusted = this.alarm === "" ? undefined : read;
    this.#surplus = Math.min(0, found.messageCount - bucket.usage.count);
    if (this.alarm !== "") return this.#distrust(read);
    // Keep the older history, and the revisions that this replica wrote during the read, even if a repair has just changed the identity.
    const isKept = (own: Revision): boolean =>
      found.identity === identity || isOfStore(own, found.identity);
    for (const own of history.revisions().filter(isKept)) read.record(own);
    this.history = read;
    this.#unsaved = undefined;
    this.identity = found.identity;
    // Also notify listeners of unseen deletions. Without those revisions, agents would consider this replica stale.
    for (const key of new Set([...history.list(), ...read.latest()].map((one) => one.key)))
      if (history.newest(key)?.etag !== read.newest(key)?.etag) this.#notify(key);
    this.#save();
  }

  #expectConnection(connection: number): void {
    if (connection !== this.#connection) throw new Error("the connection to NATS ended");
  }

  #whyUntrusted(known: KnownStoreState, found: FetchedStoreState): string {
    const guarding = this.#options.signer?.guarding?.();
    const why = whyStoreDiverged(known, found);
    if (why !== "" || guarding === undefined) return why;
    return whySecurityChangeLost(known, found, this.isVouchedFor ? 0 : guarding.leastCount);
  }

  /** Starts the watch, and resolves when it has delivered all of the stream's existing messages. */
  async #follow(bucket: NatsBucket, found: BucketState): Promise<ResourceHistory> {
    const { clock } = this.#options;
    const read = new ResourceHistory();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let isStopped = false;
    let progressAtMs = clock.nowMs();
    let cancel = clock.after(STALL_MS, function poll() {
      if (clock.nowMs() - progressAtMs < STALL_MS) cancel = clock.after(STALL_MS / 10, poll);
      else reject(new TimedOutError(`reading policies stalled for ${STALL_MS} ms`));
    });
    const own = found.identity === this.identity ? [this.history] : [];
    const take = ({ revision, content, isLast }: BucketEntry): void => {
      if (isStopped) return;
      progressAtMs = clock.nowMs();
      if (content !== undefined && this.history === read) this.learn(content);
      else if (content !== undefined) read.record(content);
      if (isLast || revision >= found.lastRevision) resolve();
    };
    const watch = bucket.follow(take, this.admission(read, ...own));
    watch.then(() => found.messageCount === 0 && resolve(), reject);
    this.#startRevision = found.lastRevision;
    this.#stopWatch = () => {
      isStopped = true;
      reject(new Error("the connection to NATS ended"));
      watch.then((stop) => stop()).catch(() => undefined);
    };
    await promise.finally(() => cancel());
    return read;
  }

  #distrust(read: ResourceHistory): void {
    this.#stopWatch();
    for (const listener of this.untrustedListeners) listener(read);
  }

  #raise(why: string): void {
    const { bucket, log } = this.#options;
    const former = this.alarm;
    this.alarm =
      why &&
      `the policies in NATS, bucket ${bucket}, are not trusted: the stream ${why}. This server keeps the ${this.history.usage.count} that it knows and refuses changes. ` +
        "Find the replica whose `weir get` is right, and run `weir restore --to-nats --server ADDRESS` with its address";
    if (this.alarm !== "" && this.alarm !== former) log.error({ bucket }, this.alarm);
  }

  #notify(key: ResourceKey): void {
    for (const listener of this.listeners) listener(key);
  }

  #save(): void {
    if (this.history.lastRevision > 0) void this.#saver.save();
  }

  #writeLastGood(): Promise<void> {
    const added = this.#unsaved;
    this.#unsaved = [];
    return this.#options.lastGood.save(() => this.content(), added);
  }
}
