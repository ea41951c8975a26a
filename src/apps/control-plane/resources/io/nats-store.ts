import type { NatsConnection } from "nats";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../../../core/model/names.ts";
import { etagOf, type PolicyRevision } from "../../../../core/policies/service-policy.ts";
import {
  onForbidden,
  type PolicyTrouble,
  policyTrouble,
  withoutConnection,
} from "../../../../io/nats/jetstream-trouble.ts";
import { dialNats, type NatsDialOptions } from "../../../../io/nats/nats-dial.ts";
import { NatsLink } from "../../../../io/nats/nats-link.ts";
import { parseServers } from "../../../../io/nats/nats-settings.ts";
import { policyClearing } from "../../../../io/nats/policy-kv-clearing.ts";
import { withinTime } from "../../../../io/nats/within-time.ts";
import type { BusProblem } from "../../../../ports/bus.ts";
import type { LastGoodPolicies } from "../../../../ports/last-good-policies.ts";
import type { Log } from "../../../../ports/log.ts";
import type {
  PolicyChange,
  PolicyCopies,
  PolicyStore,
  PolicyStoreState,
} from "../../../../ports/policy-store.ts";
import { etagMismatch, PolicyBook } from "../core/resource-history.ts";
import { type BucketState, type NewRevision, PolicyBucket } from "./nats-bucket.ts";
import { policyKvState, replacedAlarm } from "./nats-state.ts";

/** How often the watch is compared with the stream, because watches can break silently. */
const VERIFY_INTERVAL_MS = 15_000;

/** Limit for opening the stream and reading all of it, a few hundred kilobytes. */
const OPEN_LIMIT_MS = 10_000;

/** Attempts for one write, within the five seconds that the command line waits. */
const MAX_ATTEMPTS = 3;

const CHANGED_MEANWHILE = "each time, another change of the policy came first";

export interface PolicyKvOptions extends NatsDialOptions {
  /** Each Weir cluster on the same NATS has its own. */
  readonly bucket: string;
  /** NATS servers that keep a copy: 1, or 3 for a NATS cluster. */
  readonly replicas: 1 | 3;
  readonly lastGood: LastGoodPolicies;
  readonly log: Log;
  /** Why the leader's lease cannot be written, if policies cannot be either: replicas write it all the time. */
  readonly leaseTrouble?: () => PolicyTrouble | undefined;
  readonly verifyIntervalMs?: number;
}

/**
 * Policies of a cluster in JetStream. Reads come from memory, which is filled from the last good copy until
 * NATS answers. Writes need NATS' quorum and fail without it. A stream that was recreated, or that is
 * behind this replica, is not trusted: the known policies stay in force, and writes are refused.
 */
export class PolicyKv implements PolicyStore {
  readonly #options: PolicyKvOptions;
  readonly #link: NatsLink;
  readonly #book = new PolicyBook();
  readonly clearing = policyClearing({
    book: this.#book,
    verified: () => this.#verified(),
    learned: (revision) => this.#learn(revision),
  });
  readonly #listeners = new Set<(key: ServiceKey) => void>();
  /** Identity of the stream that `#book` came from; 0 before the first one. */
  #createdMs = 0;
  /** The latest revision that the watch reported. */
  #seenRevision = 0;
  /** The stream's latest revision at the last check, which the watch must have reported by the next one. */
  #dueRevision = 0;
  /** While the whole stream is read, the last good copy is written once, at the end. */
  #isCatchingUp = false;
  #bucket: PolicyBucket | undefined;
  #stopFollowing: () => void = () => undefined;
  #cancelVerify: () => void = () => undefined;
  /** Never rejects. */
  #saving: Promise<void> = Promise.resolve();
  #alarm = "";
  /** Why policies cannot be changed now, apart from the alarm. */
  #trouble: PolicyTrouble | undefined = withoutConnection({ message: "NATS has not answered yet" });
  /** Why the last connection could not be used, until `problem` reports its end. */
  #unusable: PolicyTrouble | undefined;
  /** The last change, if NATS did not store it: the stream can be read then, and nothing else seems wrong. */
  #refused: { readonly decided: NewRevision; readonly trouble: PolicyTrouble } | undefined;
  #copies: PolicyCopies | undefined;

  /** Connects in the background. @throws MeshError INVALID_ARGUMENT */
  constructor(options: PolicyKvOptions) {
    this.#options = options;
    const servers = parseServers(options);
    const saved = options.lastGood.load();
    for (const revision of saved?.revisions ?? []) this.#book.record(revision);
    this.#createdMs = saved?.createdMs ?? 0;
    this.#link = new NatsLink({
      servers,
      dial: (server) => dialNats(server, options),
      clock: options.clock,
      random: options.random,
      events: {
        ready: (connection) => this.#ready(connection),
        lost: (_connection, problem) => this.#lose(withoutConnection(problem)),
        replaced: () => undefined,
        problem: (problem) => this.#problem(problem),
        // Heard in `#ready` already, because a denial can be why a connection never gets ready.
        denied: () => undefined,
      },
    });
    this.#link.start();
  }

  get state(): PolicyStoreState {
    const { bucket, leaseTrouble } = this.#options;
    const trouble = this.#trouble ?? this.#refused?.trouble ?? leaseTrouble?.();
    const laterFormat = this.#bucket?.laterFormat ?? "";
    const copies = this.#copies;
    return policyKvState({ bucket, alarm: this.#alarm, trouble, laterFormat, copies });
  }

  list(): readonly PolicyRevision[] {
    return this.#book.list();
  }

  get(key: ServiceKey): PolicyRevision | undefined {
    return this.#book.get(key);
  }

  async history(key: ServiceKey): Promise<readonly PolicyRevision[]> {
    return this.#book.history(key);
  }

  watch(listener: (key: ServiceKey) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async write(change: PolicyChange): Promise<PolicyRevision> {
    let cause: unknown;
    for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
      try {
        const stored = await this.#attempt(change);
        if (stored !== undefined) return stored;
      } catch (error) {
        if (error instanceof MeshError) throw error;
        cause = error;
      }
    }
    const why = cause === undefined ? CHANGED_MEANWHILE : policyTrouble(cause).message;
    throw new MeshError(
      "STORAGE_FAILED",
      `NATS did not confirm the change: ${why}. Read the policy before you try again`,
      { cause, retryAfterMs: 1_000 },
    );
  }

  async close(): Promise<void> {
    this.#lose(withoutConnection({ message: "this server is shutting down" }));
    await this.#link.close();
    await this.#saving;
  }

  /** @returns `undefined` when another write came first and the caller did not name an expected revision. */
  async #attempt(change: PolicyChange): Promise<PolicyRevision | undefined> {
    const { key, policy, expected, changedBy, changeId } = change;
    const bucket = await this.#verified();
    const { newest, previous } = await bucket.head(key);
    if (newest !== undefined) this.#learn(newest);
    // Written by an attempt whose answer was lost, or by the caller's own retry.
    if (newest?.changeId === changeId) return newest;
    this.#book.admit(key, expected);
    const changedAtMs = this.#options.clock.wallMs();
    const decided = { key, policy, changedAtMs, changedBy, changeId };
    const revision = await this.#put(bucket, decided, previous);
    if (revision === undefined) {
      if (expected === "") return undefined;
      const present = await bucket.newest(key);
      if (present?.changeId === changeId) return present;
      throw etagMismatch(key, expected, present?.policy === undefined ? undefined : present);
    }
    const stored = { ...decided, revision, etag: etagOf(bucket.createdMs, revision) };
    this.#learn(stored);
    return stored;
  }

  async #put(
    bucket: PolicyBucket,
    decided: NewRevision,
    previous: number,
  ): Promise<number | undefined> {
    try {
      const revision = await bucket.put(decided, previous);
      this.#refused = undefined;
      return revision;
    } catch (error) {
      if (this.#bucket === bucket) this.#refused = { decided, trouble: policyTrouble(error) };
      throw error;
    }
  }

  /** Finds out whether NATS would accept by now what it refused. */
  async #rehearse(bucket: PolicyBucket): Promise<void> {
    const refused = this.#refused;
    if (refused === undefined || this.#alarm !== "") return;
    const trouble = await bucket.rehearse(refused.decided).then(() => undefined, policyTrouble);
    if (this.#refused !== refused) return;
    this.#refused = trouble && { ...refused, trouble };
  }

  /** The bucket, after a new comparison with the stream. @throws MeshError STORAGE_FAILED */
  async #verified(): Promise<PolicyBucket> {
    await this.#verify(this.#writable());
    return this.#writable();
  }

  /** @throws MeshError STORAGE_FAILED with the reason why policies cannot be changed */
  #writable(): PolicyBucket {
    const bucket = this.#bucket;
    if (bucket !== undefined && this.#alarm === "") return bucket;
    throw new MeshError("STORAGE_FAILED", this.state.problem, { retryAfterMs: 2_000 });
  }

  /** Rejects when this connection cannot be used for policies. */
  async #ready(connection: NatsConnection): Promise<void> {
    const { clock } = this.#options;
    onForbidden(connection, (trouble) => {
      this.#trouble = trouble;
      if (this.#bucket === undefined) this.#unusable = trouble;
    });
    try {
      await withinTime(this.#open(connection), OPEN_LIMIT_MS, clock, "reading policies");
    } catch (error) {
      this.#unusable ??= policyTrouble(error);
      throw error;
    }
  }

  #problem(problem: BusProblem): void {
    if (this.#bucket === undefined) this.#trouble = this.#unusable ?? withoutConnection(problem);
    this.#unusable = undefined;
  }

  async #open(connection: NatsConnection): Promise<void> {
    const bucket = await PolicyBucket.open(connection, this.#options);
    const { createdMs, lastRevision, isEmpty } = await this.#inspect(bucket);
    if (this.#alarm === "") {
      this.#createdMs = createdMs;
      await this.#follow(bucket, isEmpty ? 0 : lastRevision);
    }
    this.#bucket = bucket;
    this.#trouble = undefined;
    this.#unusable = undefined;
    this.#verifyLater(bucket);
  }

  /** Resolves when every revision up to `lastRevision` was read. */
  async #follow(bucket: PolicyBucket, lastRevision: number): Promise<void> {
    this.#stopFollowing();
    this.#seenRevision = 0;
    this.#dueRevision = 0;
    this.#isCatchingUp = true;
    try {
      const caughtUp = Promise.withResolvers<void>();
      if (lastRevision === 0) caughtUp.resolve();
      this.#stopFollowing = await bucket.follow((number, content) => {
        this.#seenRevision = Math.max(this.#seenRevision, number);
        if (content !== undefined) this.#learn(content);
        if (number >= lastRevision) caughtUp.resolve();
      });
      await caughtUp.promise;
    } finally {
      this.#isCatchingUp = false;
      this.#save();
    }
  }

  #verifyLater(bucket: PolicyBucket): void {
    const { clock, verifyIntervalMs = VERIFY_INTERVAL_MS } = this.#options;
    this.#cancelVerify();
    this.#cancelVerify = clock.after(verifyIntervalMs, () => {
      this.#verify(bucket)
        .then((lastRevision) => this.#repairWatch(bucket, lastRevision))
        .then(() => this.#rehearse(bucket))
        .catch((error: unknown) => {
          // A subject that NATS forbids explains more than the answer that is missing because of it.
          if (this.#bucket === bucket) this.#trouble ??= policyTrouble(error);
        })
        .finally(() => {
          if (this.#bucket === bucket) this.#verifyLater(bucket);
        });
    });
  }

  /** @returns the stream's latest revision */
  async #verify(bucket: PolicyBucket): Promise<number> {
    const found = await this.#inspect(bucket);
    if (this.#bucket === bucket) this.#trouble = undefined;
    return found.isEmpty ? 0 : found.lastRevision;
  }

  /** Starts the watch again when it still lacks what was stored at the last check. */
  async #repairWatch(bucket: PolicyBucket, lastRevision: number): Promise<void> {
    const isBroken = this.#seenRevision < this.#dueRevision;
    this.#dueRevision = lastRevision;
    if (!isBroken || this.#alarm !== "" || this.#bucket !== bucket) return;
    const { log, clock } = this.#options;
    const seen = this.#seenRevision;
    log.warn({ lastRevision, seen }, "the watch of policies was interrupted and starts again");
    const again = this.#follow(bucket, lastRevision);
    await withinTime(again, OPEN_LIMIT_MS, clock, "reading policies");
  }

  /** Asks for the stream's state, and sets or ends the alarm. */
  async #inspect(bucket: PolicyBucket): Promise<BucketState> {
    // As of the question, because this replica can learn of newer revisions before the answer arrives.
    const known = { createdMs: this.#createdMs, lastRevision: this.#book.lastRevision };
    const found = await bucket.state();
    this.#copies = { ...found.copies, serverCount: this.#options.servers.length };
    const former = this.#alarm;
    const count = this.#book.list().length;
    const { bucket: name, log } = this.#options;
    this.#alarm = replacedAlarm({ bucket: name, count, known, found });
    if (this.#alarm !== "" && this.#alarm !== former) log.error({ bucket: name }, this.#alarm);
    return found;
  }

  #learn(revision: PolicyRevision): void {
    if (this.#book.record(revision)) {
      for (const listener of [...this.#listeners]) listener(revision.key);
    }
    if (!this.#isCatchingUp) this.#save();
  }

  #save(): void {
    const { lastGood, log } = this.#options;
    if (this.#book.lastRevision === 0) return;
    const saved = { createdMs: this.#createdMs, revisions: this.#book.revisions() };
    this.#saving = lastGood.save(saved).catch((error: unknown) => {
      log.error({ err: error }, "cannot write the last good copy of policies");
    });
  }

  #lose(trouble: PolicyTrouble): void {
    this.#bucket = undefined;
    this.#refused = undefined;
    this.#stopFollowing();
    this.#cancelVerify();
    this.#trouble = trouble;
  }
}
