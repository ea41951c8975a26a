import {
  headers,
  type JetStreamClient,
  type JetStreamManager,
  JsHeaders,
  type KV,
  type KvEntry,
  KvWatchInclude,
  type NatsConnection,
  NatsError,
  StorageType,
  type StreamInfo,
} from "nats";
import { LaterFormatError } from "../../../../core/model/later-format.ts";
import { type ServiceKey, splitServiceKey } from "../../../../core/model/names.ts";
import type { Random } from "../../../../core/model/random.ts";
import { MAX_REVISIONS, type PolicyRevision } from "../../../../core/policies/service-policy.ts";
import { TimedOutError } from "../../../../io/nats/within-time.ts";
import type { Clock } from "../../../../ports/clock.ts";
import { revisionFromJson, revisionToJson } from "./stored-json.ts";

/** A quorum answers within milliseconds. The election of a leader takes a second or two; a retry then succeeds. */
const ANSWER_WITHIN_MS = 1_500;

/** "wrong last sequence". Source: nats-server, server/errors.json. */
const WRONG_LAST_SEQUENCE = 10071;

/** Keys of services have two parts. */
const REHEARSAL_KEY = "rehearsal";

/** "stream name already in use with a different configuration": another replica created it a moment ago. */
const NAME_IN_USE = 10058;

/**
 * A stream's identity is in its description. Its creation time cannot serve as one: when several replicas
 * create it at once, NATS servers may store different times, and a new leader reports its own.
 */
const DESCRIPTION = /^Weir policies (\d{1,16})$/;

export interface BucketOptions {
  readonly bucket: string;
  /** NATS servers that keep a copy: 1, or 3 for a NATS cluster. */
  readonly replicas: number;
  readonly clock: Clock;
  readonly random: Random;
}

/** Identity and progress of the stream behind a bucket. */
export interface BucketState {
  /** The stream's identity, derived from its creation time. Its unit depends on how the stream was created. */
  readonly createdMs: number;
  readonly lastRevision: number;
  readonly isEmpty: boolean;
  /** Copies as configured, and those that the stream's leader reports as up to date. */
  readonly copies: { readonly wanted: number; readonly current: number };
}

export type NewRevision = Omit<PolicyRevision, "revision" | "etag">;

/** Policies in a JetStream key-value bucket, over one connection. Its promises reject once that is closed. */
export class PolicyBucket {
  readonly #jetStream: JetStreamClient;
  readonly #kv: KV;
  readonly #manager: JetStreamManager;
  readonly #bucket: string;
  readonly #laterFormats = new Map<string, string>();
  readonly createdMs: number;

  private constructor(
    bucket: string,
    jetStream: JetStreamClient,
    { kv, manager }: { readonly kv: KV; readonly manager: JetStreamManager },
    createdMs: number,
  ) {
    this.#bucket = bucket;
    this.#jetStream = jetStream;
    this.#kv = kv;
    this.#manager = manager;
    this.createdMs = createdMs;
  }

  /** Creates the bucket when it does not exist. */
  static async open(connection: NatsConnection, options: BucketOptions): Promise<PolicyBucket> {
    const jetStream = connection.jetstream({ timeout: ANSWER_WITHIN_MS });
    const manager = await connection.jetstreamManager({ timeout: ANSWER_WITHIN_MS });
    const kv = await bucketOf(jetStream, options);
    const info = await manager.streams.info(streamOf(options.bucket));
    return new PolicyBucket(options.bucket, jetStream, { kv, manager }, identityOf(info));
  }

  async state(): Promise<BucketState> {
    const info = await this.#manager.streams.info(streamOf(this.#bucket));
    const { state, config, cluster } = info;
    // Without a leader, a restarted server reports its own copy, which may be old.
    if (cluster !== undefined && !cluster.leader) throw new TimedOutError("there is no leader");
    const { last_seq: lastRevision, messages } = state;
    const followers = cluster?.replicas?.filter(({ current, offline }) => current && !offline);
    return {
      createdMs: identityOf(info),
      lastRevision,
      isEmpty: messages === 0,
      // A server without a cluster is its own leader.
      copies: { wanted: config.num_replicas, current: (followers?.length ?? 0) + 1 },
    };
  }

  /** The latest revision of a service's policy. @throws LaterFormatError */
  async newest(key: ServiceKey): Promise<PolicyRevision | undefined> {
    return (await this.head(key)).newest;
  }

  /** The same, and the `previous` of the next write, which may be the marker of `nats kv purge`. */
  async head(key: ServiceKey): Promise<{ newest: PolicyRevision | undefined; previous: number }> {
    const entry = await this.#kv.get(entryKey(key));
    if (entry === null) return { newest: undefined, previous: 0 };
    if (entry.operation !== "PUT") return { newest: undefined, previous: entry.revision };
    const newest = this.#decode(entry);
    if (newest instanceof LaterFormatError) throw newest;
    return { newest, previous: newest?.revision ?? 0 };
  }

  /** Why the latest value of a key, as `follow` saw it, is not in force; `""` when all can be read. */
  get laterFormat(): string {
    const [first = ""] = this.#laterFormats.values();
    return first;
  }

  /** @returns the new revision's number; `undefined` when `previous` is not the latest any more. */
  async put(revision: NewRevision, previous: number): Promise<number | undefined> {
    const value = Buffer.from(revisionToJson(revision));
    return ifFresh(this.#kv.put(entryKey(revision.key), value, { previousSeq: previous }));
  }

  /**
   * Like `put`, but also deletes all older revisions of that service, atomically.
   *
   * @returns the new revision's number; `undefined` when `previous` is not the latest any more.
   */
  async putAlone(revision: NewRevision, previous: number): Promise<number | undefined> {
    return ifFresh(this.#storeAlone(entryKey(revision.key), revision, previous));
  }

  /**
   * Stores a revision where it counts for no service, instead of the last one there: shows whether NATS
   * would accept it now. Rejects if not.
   */
  async rehearse(revision: NewRevision): Promise<void> {
    await this.#storeAlone(REHEARSAL_KEY, revision);
  }

  async #storeAlone(key: string, revision: NewRevision, previous?: number): Promise<number> {
    const rollUp = headers();
    rollUp.set(JsHeaders.RollupHdr, JsHeaders.RollupValueSubject);
    const value = Buffer.from(revisionToJson(revision));
    const { seq } = await this.#jetStream.publish(`$KV.${this.#bucket}.${key}`, value, {
      headers: rollUp,
      ...(previous !== undefined && { expect: { lastSubjectSequence: previous } }),
    });
    return seq;
  }

  /**
   * Reports all stored revisions, then each new one, in order.
   *
   * @param listener receives each revision's number and content; `undefined` for an entry that cannot be read.
   * @returns a function that ends the watch.
   */
  async follow(
    listener: (revision: number, content: PolicyRevision | undefined) => void,
  ): Promise<() => void> {
    const entries = await this.#kv.watch({ include: KvWatchInclude.AllHistory });
    const read = async (): Promise<void> => {
      for await (const entry of entries) {
        const content = this.#decode(entry);
        const isLater = content instanceof LaterFormatError;
        if (isLater) this.#laterFormats.set(entry.key, content.message);
        else this.#laterFormats.delete(entry.key);
        listener(entry.revision, isLater ? undefined : content);
      }
    };
    // PolicyKv notices a broken watch by comparing the last revision with `state`.
    read().catch(() => undefined);
    return () => entries.stop();
  }

  #decode(entry: KvEntry): PolicyRevision | LaterFormatError | undefined {
    const where = `the key ${entry.key} in the NATS bucket ${this.#bucket}`;
    try {
      const revision = revisionFromJson(entry.string(), where, entry.revision, this.createdMs);
      return entryKey(revision.key) === entry.key ? revision : undefined;
    } catch (error) {
      return error instanceof LaterFormatError ? error : undefined;
    }
  }
}

/** Opens the bucket, or creates it. Of several replicas that create it at once, one succeeds. */
async function bucketOf(jetStream: JetStreamClient, options: BucketOptions): Promise<KV> {
  const { bucket, replicas, clock, random } = options;
  const identity = Math.floor(clock.wallMs()) * 1_000 + Math.floor(random() * 1_000);
  const open = (): Promise<KV> =>
    jetStream.views.kv(bucket, {
      history: MAX_REVISIONS,
      replicas,
      storage: StorageType.File,
      // Reads go to the leader, so they see what another replica has just written.
      allow_direct: false,
      timeout: ANSWER_WITHIN_MS,
      description: `Weir policies ${identity}`,
    });
  try {
    return await open();
  } catch (error) {
    if (error instanceof NatsError && error.api_error?.err_code === NAME_IN_USE) return open();
    throw error;
  }
}

/** A stream that was created by hand has no identity in its description, so its creation time has to do. */
function identityOf({ config, created }: Pick<StreamInfo, "config" | "created">): number {
  const [, identity] = DESCRIPTION.exec(config.description ?? "") ?? [];
  return identity === undefined ? Date.parse(created) : Number(identity);
}

/** The stream's name, by the convention of NATS clients. */
function streamOf(bucket: string): string {
  return `KV_${bucket}`;
}

/** `undefined` when the write was refused because of a newer revision. */
async function ifFresh(written: Promise<number>): Promise<number | undefined> {
  try {
    return await written;
  } catch (error) {
    const isStale = error instanceof NatsError && error.api_error?.err_code === WRONG_LAST_SEQUENCE;
    if (isStale) return undefined;
    throw error;
  }
}

/** Names contain no dot, so the key is unambiguous. */
function entryKey(key: ServiceKey): string {
  const { namespace, service } = splitServiceKey(key);
  return `${namespace}.${service}`;
}
