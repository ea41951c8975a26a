import type { KvBucketOptions } from "../../../../replication/bus/cluster-bus.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { noQuorumErrorDetail } from "../../../../shared/core/quorum-outage.ts";
import type { ResourceKey } from "../../../../shared/core/resource.ts";
import {
  disconnectedProblem,
  explainStreamError,
  isStorageFull,
  type JetStreamProblem,
} from "../../../../shared/nats/jetstream-trouble.ts";
import type { PolicyStoreState } from "../../../../shared/nats/policy-store.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import { SerialQueue } from "../../../../shared/timing/serial-queue.ts";
import type { BucketStream } from "../bucket-stream.ts";
import { planRepairWrites } from "../core/forks.ts";
import { withNextChangeCount } from "../core/guards.ts";
import type { ResourceHistory } from "../core/resource-history.ts";
import {
  etagMismatch,
  matchesExpectedEtag,
  type NewRevision,
  type Revision,
} from "../core/revision.ts";
import type {
  ResourceChange,
  ResourceStore,
  SavedResources,
  SharedStore,
  ValueSigner,
} from "../resource-store.ts";
import { NatsBucket } from "./nats-bucket.ts";
import { type FollowerOptions, NatsFollower } from "./nats-follower.ts";
import { POLL_INTERVAL_MS } from "./stream-feed.ts";
import { natsStreamLink, type StreamLink } from "./stream-link.ts";
import { StreamStorageManager, type StreamStorageOptions } from "./stream-storage-manager.ts";
import { overtakenError, type UncertainWrite, withDoubt } from "./uncertain-write.ts";
import { WriteDeadline } from "./write-deadline.ts";

/** How often this replica's copy is compared with the stream. */
const VERIFY_INTERVAL_MS = 15_000;

const MAX_ATTEMPTS = 3;

/** How long after a lost connection changes wait for the next one. It leaves a write time to finish before its deadline. */
const RECONNECT_WAIT_MS = 2_000;

/** More writes in flight would only queue in NATS and time out there. */
const MAX_WRITING = 16;

export interface NatsStoreOptions extends KvBucketOptions, FollowerOptions, StreamStorageOptions {
  /** Connects to the stream. Default: a link to the NATS servers in these options. */
  readonly link?: StreamLink;
  readonly verifyIntervalMs?: number;
  readonly signer?: ValueSigner | undefined;
}

interface OpenedBucket {
  readonly bucket: NatsBucket;
  readonly room: StreamStorageManager;
}

/** Resources of a cluster in JetStream. Reads come from memory. Writes need NATS' quorum and fail without it. */
export class NatsStore implements ResourceStore, SharedStore {
  readonly shared: SharedStore = this;
  readonly #options: NatsStoreOptions;
  readonly #link: ReturnType<StreamLink>;
  readonly #copy: NatsFollower;
  readonly #lanes: SerialQueue[] = [];
  #writeCount = 0;
  #opened: OpenedBucket | undefined;
  /** Set from the loss of a connection until the next one opens, or writes stop waiting for it. */
  #reconnection: { readonly ended: Promise<void>; end(): void } | undefined;
  #isClosed = false;
  #cancelRecovery: () => void = () => undefined;
  #cancelVerify: () => void = () => undefined;
  /** Why resources cannot be changed at present. Excludes an untrusted stream, which the follower reports. */
  #trouble: JetStreamProblem | undefined = disconnectedProblem({
    message: "NATS has not answered yet",
  });
  /** The last change, if NATS failed to store it. Tracked because reads still succeed and hide the problem. */
  #refused: { readonly change: NewRevision; readonly trouble: JetStreamProblem } | undefined;
  /** The error of the last failed write. Writes queued behind it fail with this error instead of timing out. */
  #failure: MeshError | undefined;

  /** Connects in the background. @throws MeshError INVALID_ARGUMENT */
  constructor(options: NatsStoreOptions) {
    this.#options = options;
    const { link = natsStreamLink(options) } = options;
    this.#copy = new NatsFollower(options);
    this.#link = link({
      ready: (stream) => this.#ready(stream),
      lost: (trouble) => this.#lose(trouble),
      failed: (trouble) => {
        if (this.#opened === undefined) this.#trouble = trouble;
      },
      forbidden: (trouble) => {
        this.#trouble = trouble;
      },
    });
  }

  get identity(): number {
    return this.#copy.identity;
  }

  get history(): ResourceHistory {
    return this.#copy.history;
  }

  get state(): PolicyStoreState {
    const { bucket, leaseTrouble, live } = this.#options;
    const { servers } = live?.() ?? this.#options;
    const { alarm, found } = this.#copy;
    const copies = found && { copies: { ...found.copies, serverCount: servers.length } };
    const base = { kind: "nats", where: bucket, note: "", isWritable: false, ...copies } as const;
    if (alarm !== "") return { ...base, problem: alarm, problemKind: "replaced" };
    const trouble = this.#trouble ?? this.#refused?.trouble ?? leaseTrouble?.();
    if (trouble !== undefined) {
      const problem = `policies cannot be changed now: ${trouble.message}`;
      return { ...base, problem, problemKind: trouble.kind };
    }
    const problem = this.#opened?.bucket.unreadable ?? "";
    return { ...base, isWritable: true, problem, ...(problem !== "" && { problemKind: "other" }) };
  }

  get wasRead(): boolean {
    return this.#copy.found !== undefined;
  }

  isCovered(key: ResourceKey): boolean {
    return this.#opened?.bucket.isUnreadable(key) ?? false;
  }

  content(): SavedResources {
    return this.#copy.content();
  }

  watch(listener: (key: ResourceKey) => void): () => void {
    this.#copy.listeners.add(listener);
    return () => this.#copy.listeners.delete(listener);
  }

  watchUntrusted(listener: (read: ResourceHistory) => void): () => void {
    this.#copy.untrustedListeners.add(listener);
    return () => this.#copy.untrustedListeners.delete(listener);
  }

  write(change: ResourceChange): Promise<Revision> {
    const lane = this.#writeCount++ % MAX_WRITING;
    const failure = this.#failure;
    this.#lanes[lane] ??= new SerialQueue();
    return this.#lanes[lane].run(() => {
      // A full store still accepts deletions, which are the way to free it.
      const isUnaffected = change.spec === undefined && isStorageFull(this.#failure?.cause);
      return this.#failure === failure || isUnaffected
        ? this.#write(change)
        : Promise.reject(this.#failure);
    });
  }

  async clear({ etag: _, revision, ...over }: Revision, term: number): Promise<boolean> {
    const { bucket } = await this.#verified();
    // A revision from a later leader arrived, so this replica does not lead any more.
    if (term < this.history.highestTerm) return false;
    const changeId = this.#counted("", over.key);
    const stored = await bucket.put({ ...over, changeId, clearedInTerm: term }, revision, true);
    if (stored !== undefined) this.#copy.learn(stored);
    return stored !== undefined;
  }

  markSuspect(): void {
    this.#copy.isSuspect = true;
  }

  async repair(): Promise<number> {
    const { bucket, room } = await this.#connected();
    try {
      this.markSuspect();
      await this.#copy.check(bucket);
      const { untrusted, history, identity } = this.#copy;
      const changes = untrusted === undefined ? [] : planRepairWrites(history, untrusted);
      room.expectMoreStorage();
      for (const change of changes) {
        const stored = await room.put(change, (await bucket.head(change.key)).previous);
        if (stored === undefined) throw new Error("another change came between");
      }
      await bucket.markRepaired(identity);
      this.#copy.isVouchedFor = true;
      // Check twice, because the first call may join a read that began before the stream was marked as repaired.
      await this.#copy.check(bucket);
      this.markSuspect();
      await this.#copy.check(bucket);
      return changes.length;
    } catch (cause) {
      const message = `the repair did not finish: ${explainStreamError(cause).message}; run it again`;
      throw new MeshError("STORAGE_FAILED", message, { cause });
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#lose(disconnectedProblem({ message: "this server is shutting down" }));
    this.#reconnection?.end();
    await this.#link.close();
    await this.#copy.close();
  }

  async #write(change: ResourceChange): Promise<Revision> {
    const deadline = new WriteDeadline(this.#options.clock, async () =>
      this.#opened?.bucket.head(change.key),
    );
    const doubt: UncertainWrite = {};
    const stored = await deadline.limit(this.#attemptRepeatedly(change, doubt, deadline));
    if (stored !== undefined) return stored;
    const { cause } = deadline;
    const trouble = cause === undefined ? undefined : explainStreamError(cause);
    const why = trouble?.message ?? "each time, another change came first";
    const outage = trouble?.kind === "no-quorum" && noQuorumErrorDetail(doubt.wasSent === true);
    const message = `NATS did not confirm the change: ${why}. Read the resource before you try again`;
    const failure = new MeshError("STORAGE_FAILED", message, {
      cause,
      retryAfterMs: 1_000,
      ...outage,
    });
    if (cause !== undefined) this.#failure = failure;
    throw failure;
  }

  async #attemptRepeatedly(
    change: ResourceChange,
    doubt: UncertainWrite,
    deadline: WriteDeadline,
  ): Promise<Revision | undefined> {
    for (let attempt = 1; attempt <= MAX_ATTEMPTS && !deadline.isExpired; attempt++) {
      try {
        const stored = await this.#attempt(change, doubt, deadline);
        if (stored !== undefined) return stored;
      } catch (error) {
        if (error instanceof MeshError) throw withDoubt(error, doubt);
        deadline.recordFailure(error);
      }
    }
    return undefined;
  }

  /** @returns `undefined` when another write came first, or the deadline has expired. */
  async #attempt(
    { expected, ...decided }: ResourceChange,
    doubt: UncertainWrite,
    deadline: WriteDeadline,
  ): Promise<Revision | undefined> {
    const { key } = decided;
    const opened = await this.#verified();
    const { newest, previous } = await opened.bucket.head(key, this.#copy.admission(this.history));
    if (newest !== undefined) this.#copy.learn(newest);
    // The change may already be stored by an attempt whose response was lost, or by the caller's own retry.
    const made = this.history.findByChangeId(decided);
    if (made !== undefined) return made;
    // Give up if the key has changed since an uncertain write, because repeating the write could undo that change.
    if ((doubt.previous ?? previous) !== previous) throw overtakenError();
    if (deadline.isExpired) return undefined;
    const present = this.history.get(key);
    if (!matchesExpectedEtag(expected, present)) throw etagMismatch(key, expected, present);
    const changeId = this.#counted(decided.changeId, key);
    const change = { ...decided, changeId, changedAtMs: this.#options.clock.wallMs() };
    doubt.wasSent = true;
    try {
      const stored = await opened.room.put(change, previous);
      this.#refused = undefined;
      if (stored !== undefined) this.#copy.learn(stored);
      return stored;
    } catch (error) {
      if (!isStorageFull(error)) doubt.previous = previous;
      if (this.#opened === opened) this.#refused = { change, trouble: explainStreamError(error) };
      throw error;
    }
  }

  /** Appends a security resource's change count to `changeId`, but only if the revision will be signed. */
  #counted(changeId: string, key: ResourceKey): string {
    return this.#options.signer?.guarding
      ? withNextChangeCount(changeId, key, this.history)
      : changeId;
  }

  /** Frees stream storage, and probes whether NATS would accept the last rejected change. */
  async #tend(room: StreamStorageManager): Promise<void> {
    if (this.#copy.alarm !== "") return;
    const refused = this.#refused;
    const isWanted = refused?.trouble.kind === "storage-full";
    await room.maintain(this.#options.leaseTrouble?.() !== undefined, isWanted);
    if (refused === undefined) return;
    const trouble = await room
      .probeRoomFor(refused.change)
      .then(() => undefined, explainStreamError);
    if (this.#refused === refused) this.#refused = trouble && { ...refused, trouble };
  }

  /** Returns the bucket, after waiting for the successor of a connection that has just ended. @throws MeshError STORAGE_FAILED */
  async #connected(): Promise<OpenedBucket> {
    await this.#reconnection?.ended;
    if (this.#opened === undefined) throw this.#unwritable();
    return this.#opened;
  }

  /** Compares the local copy with the stream, then returns the bucket. @throws MeshError STORAGE_FAILED */
  async #verified(): Promise<OpenedBucket> {
    const opened = await this.#connected();
    await this.#verify(opened);
    if (this.#copy.alarm !== "") throw this.#unwritable();
    return opened;
  }

  #unwritable(): MeshError {
    const { problem, problemKind } = this.state;
    // Report the outcome as unknown, because an earlier attempt of the same write may have been sent.
    const outage = problemKind === "no-quorum" && this.wasRead && noQuorumErrorDetail(true);
    return new MeshError("STORAGE_FAILED", problem, { retryAfterMs: 2_000, ...outage });
  }

  async #verify(opened: OpenedBucket): Promise<void> {
    await this.#copy.check(opened.bucket);
    if (this.#opened === opened) this.#trouble = undefined;
  }

  /** Starts using a new connection. Rejects if the connection cannot be used for resources. */
  async #ready(stream: BucketStream): Promise<void> {
    const bucket = new NatsBucket(stream, this.#options);
    this.#copy.stop();
    await this.#copy.check(bucket);
    if (this.#isClosed) return this.#copy.stop();
    this.#opened = { bucket, room: new StreamStorageManager(bucket, this.#options) };
    this.#trouble = undefined;
    this.#reconnection?.end();
    this.#verifyLater(this.#opened);
    this.#recoverAfterElections(this.#opened);
  }

  /** Resumes an interrupted read soon after a NATS election. The regular verification would take many seconds. */
  #recoverAfterElections(opened: OpenedBucket): void {
    this.#cancelRecovery();
    this.#cancelRecovery = repeatEvery(this.#options.clock, POLL_INTERVAL_MS, () => {
      if (this.#copy.isInterrupted || this.#trouble?.kind === "no-quorum")
        this.#verify(opened).catch(() => undefined);
    });
  }

  #verifyLater(opened: OpenedBucket): void {
    const { clock, verifyIntervalMs = VERIFY_INTERVAL_MS } = this.#options;
    const dueRevision = this.#copy.found?.lastRevision ?? 0;
    this.#cancelVerify();
    this.#cancelVerify = clock.after(verifyIntervalMs, () => {
      this.#copy.expectRevision(dueRevision, opened.bucket);
      this.#verify(opened)
        .then(() => this.#tend(opened.room))
        .catch((error: unknown) => {
          // Keep an earlier permission error from NATS: it is more informative than the timeout that it causes.
          if (this.#opened === opened) this.#trouble ??= explainStreamError(error);
        })
        .finally(() => {
          if (this.#opened === opened) this.#verifyLater(opened);
        });
    });
  }

  #expectReconnection(): void {
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const end = (): void => {
      cancel();
      this.#reconnection = undefined;
      resolve();
    };
    const cancel = this.#options.clock.after(RECONNECT_WAIT_MS, end);
    this.#reconnection = { ended, end };
  }

  #lose(trouble: JetStreamProblem): void {
    if (this.#opened !== undefined) this.#expectReconnection();
    this.#opened = undefined;
    this.#refused = undefined;
    this.#copy.stop();
    this.#cancelVerify();
    this.#cancelRecovery();
    this.#trouble = trouble;
  }
}
