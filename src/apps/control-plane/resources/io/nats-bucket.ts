import {
  headers,
  type JetStreamClient,
  type JetStreamManager,
  JsHeaders,
  type KV,
  type KvEntry,
  KvWatchInclude,
  type NatsConnection,
  type StreamInfo,
} from "nats";
import { LaterFormatError } from "../../../../core/model/later-format.ts";
import { isName } from "../../../../core/model/names.ts";
import type { Random } from "../../../../core/model/random.ts";
import {
  isKindName,
  keyOfName,
  MAX_TOTAL_BYTES,
  type ResourceKey,
  splitResourceKey,
} from "../../../../core/resources/resource.ts";
import { ensureBucket, ifFresh, streamOf } from "../../../../io/nats/kv-bucket.ts";
import { TimedOutError } from "../../../../io/nats/within-time.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Found } from "../core/forks.ts";
import {
  MAX_REVISIONS,
  type NewRevision,
  numbered,
  POLICY_KIND,
  type Revision,
} from "../core/revision.ts";
import type { ValueSigner } from "../ports/resource-store.ts";
import { revisionFromJson, revisionToJson } from "./stored-json.ts";

/** A quorum answers within milliseconds. The election of a leader takes a second or two; a retry then succeeds. */
const ANSWER_WITHIN_MS = 1_500;

/** Keys of resources have two parts or three. */
const REHEARSAL_KEY = "rehearsal";

/**
 * A stream's identity is in its description. Its creation time cannot serve as one: when several replicas
 * create it at once, NATS servers may store different times, and a new leader reports its own.
 */
const DESCRIPTION = /^Weir policies (\d{1,16})( repaired)?$/;

export interface BucketOptions {
  readonly bucket: string;
  /** NATS servers that keep a copy: 1, or 3 for a NATS cluster. */
  readonly replicas: number;
  readonly clock: Clock;
  readonly random: Random;
  /** Set in an initialised cluster. */
  readonly signer?: ValueSigner | undefined;
}

/** Identity and progress of the stream behind a bucket. */
export interface BucketState extends Omit<Found, "history"> {
  readonly messageCount: number;
  /** Copies as configured, and those that the stream's leader reports as up to date. */
  readonly copies: { readonly wanted: number; readonly current: number };
}

/** One entry of the stream. `content` is `undefined` when it is no resource, or cannot be read. */
export interface BucketEntry {
  readonly revision: number;
  readonly content: Revision | undefined;
  readonly isLast: boolean;
}

/** Resources in a JetStream key-value bucket, over one connection. Its promises reject once that is closed. */
export class NatsBucket {
  readonly #options: BucketOptions;
  readonly #jetStream: JetStreamClient;
  readonly #kv: KV;
  readonly #manager: JetStreamManager;
  readonly #unreadable = new Map<string, string>();
  /** As of the last `state`. */
  #identity = 0;

  private constructor(
    options: BucketOptions,
    jetStream: JetStreamClient,
    kv: KV,
    manager: JetStreamManager,
  ) {
    this.#options = options;
    this.#jetStream = jetStream;
    this.#kv = kv;
    this.#manager = manager;
  }

  static async open(connection: NatsConnection, options: BucketOptions): Promise<NatsBucket> {
    const jetStream = connection.jetstream({ timeout: ANSWER_WITHIN_MS });
    const manager = await connection.jetstreamManager({ timeout: ANSWER_WITHIN_MS });
    const kv = await jetStream.views.kv(options.bucket, { bindOnly: true, allow_direct: false });
    return new NatsBucket(options, jetStream, kv, manager);
  }

  /** Creates the bucket when it does not exist. */
  async state(): Promise<BucketState> {
    const { state, config, cluster, created } = await this.#ensure();
    // Without a leader, a restarted server reports its own copy, which may be old.
    if (cluster !== undefined && !cluster.leader) throw new TimedOutError("there is no leader");
    const followers = cluster?.replicas?.filter(({ current, offline }) => current && !offline);
    const [, identity, repaired] = DESCRIPTION.exec(config.description ?? "") ?? [];
    // A stream that was created by hand has no identity in its description, so its creation time has to do.
    this.#identity = identity === undefined ? Date.parse(created) : Number(identity);
    return {
      identity: this.#identity,
      isRepaired: repaired !== undefined,
      lastRevision: state.last_seq,
      messageCount: state.messages,
      // A server without a cluster is its own leader.
      copies: { wanted: config.num_replicas, current: (followers?.length ?? 0) + 1 },
    };
  }

  /** Gives the stream an identity above `former`, which replicas take without a comparison. */
  async markRepaired(former: number): Promise<void> {
    const identity = Math.max(this.#newIdentity(), this.#identity + 1, former + 1);
    const description = `Weir policies ${identity} repaired`;
    await this.#manager.streams.update(streamOf(this.#options.bucket), { description });
  }

  /** The latest revision of a resource, and the `previous` of its next write. @throws LaterFormatError */
  async head(key: ResourceKey): Promise<{ newest: Revision | undefined; previous: number }> {
    const entry = await this.#kv.get(entryKey(key));
    if (entry === null) return { newest: undefined, previous: 0 };
    const newest = this.#decode(entry);
    if (newest instanceof LaterFormatError) throw newest;
    return { newest: newest instanceof Error ? undefined : newest, previous: entry.revision };
  }

  /** Why the latest value of a key, as `follow` saw it, is not in force; `""` when all can be read. */
  get unreadable(): string {
    const [first = ""] = this.#unreadable.values();
    return first;
  }

  /**
   * @param isAlone also deletes all older revisions of the resource, atomically.
   * @returns `undefined` when `previous` is not the latest revision any more.
   */
  async put(change: NewRevision, previous: number, isAlone = false): Promise<Revision | undefined> {
    const revision = await ifFresh(this.#publish(entryKey(change.key), change, isAlone, previous));
    return revision === undefined ? undefined : numbered(change, revision, this.#identity);
  }

  /** Stores a revision where it counts for no resource: shows whether NATS would accept it now. Rejects if not. */
  async rehearse(change: NewRevision): Promise<void> {
    await this.#publish(REHEARSAL_KEY, change, true);
  }

  /** Reports all stored entries, then each new one, in order. @returns a function that ends the watch. */
  async follow(listener: (entry: BucketEntry) => void): Promise<() => void> {
    const entries = await this.#kv.watch({ include: KvWatchInclude.AllHistory });
    this.#unreadable.clear();
    const read = async (): Promise<void> => {
      for await (const entry of entries) {
        const content = this.#decode(entry);
        if (content instanceof Error) this.#unreadable.set(entry.key, content.message);
        else this.#unreadable.delete(entry.key);
        const position = { revision: entry.revision, isLast: entry.delta === 0 };
        listener({ ...position, content: content instanceof Error ? undefined : content });
      }
    };
    // NatsStore notices a broken watch by comparing the last revision with `state`.
    read().catch(() => undefined);
    return () => entries.stop();
  }

  #ensure(): Promise<StreamInfo> {
    return ensureBucket(this.#manager, {
      ...this.#options,
      history: MAX_REVISIONS,
      maxBytes: 2 * MAX_TOTAL_BYTES,
      more: { description: `Weir policies ${this.#newIdentity()}` },
    });
  }

  #newIdentity(): number {
    const { clock, random } = this.#options;
    return Math.floor(clock.wallMs()) * 1_000 + Math.floor(random() * 1_000);
  }

  async #publish(
    key: string,
    change: NewRevision,
    isAlone: boolean,
    previous?: number,
  ): Promise<number> {
    const rollUp = headers();
    if (isAlone) rollUp.set(JsHeaders.RollupHdr, JsHeaders.RollupValueSubject);
    const value = Buffer.from(revisionToJson(change, this.#options.signer));
    const { seq } = await this.#jetStream.publish(`$KV.${this.#options.bucket}.${key}`, value, {
      headers: rollUp,
      ...(previous !== undefined && { expect: { lastSubjectSequence: previous } }),
    });
    return seq;
  }

  #decode(entry: KvEntry): Revision | Error | undefined {
    const key = resourceKeyOf(entry.key);
    if (key === undefined) return undefined;
    // `nats kv del` and `purge` delete the resource: a replica that starts later would not find it either.
    if (entry.operation !== "PUT") {
      const by = { changedBy: "NATS", changeId: `nats-${entry.revision}` };
      const deletion = { key, spec: undefined, changedAtMs: entry.created.getTime(), ...by };
      return numbered(deletion, entry.revision, this.#identity);
    }
    const where = `the key ${entry.key} in the NATS bucket ${this.#options.bucket}`;
    try {
      const change = revisionFromJson(entry.string(), where, this.#options.signer);
      if (change.key === key) return numbered(change, entry.revision, this.#identity);
    } catch (error) {
      if (error instanceof LaterFormatError) return error;
    }
    return new Error(
      `${where} holds a value that Weir did not write; apply the resource again, or remove the key with \`nats kv del\``,
    );
  }
}

/** Names contain no dot, so the key is unambiguous. Policies keep the keys of release 0.1. */
function entryKey(key: ResourceKey): string {
  const { kind, namespace, name } = splitResourceKey(key);
  return kind === POLICY_KIND ? `${namespace}.${name}` : `${namespace}.${name}.${kind}`;
}

function resourceKeyOf(text: string): ResourceKey | undefined {
  const [namespace = "", name = "", kind = POLICY_KIND] = text.split(".");
  const key = keyOfName({ kind, namespace, name });
  const isValid = isName(namespace) && isName(name) && isKindName(kind);
  return isValid && entryKey(key) === text ? key : undefined;
}
