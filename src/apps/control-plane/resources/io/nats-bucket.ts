import { LaterFormatError } from "../../../../shared/core/later-format.ts";
import { isName } from "../../../../shared/core/names.ts";
import type { Random } from "../../../../shared/core/random.ts";
import {
  isKindName,
  keyOfName,
  type ResourceKey,
  splitResourceKey,
} from "../../../../shared/core/resource.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type {
  BucketStream,
  PublishOptions,
  StreamConfigAndState,
  StreamMessage,
} from "../bucket-stream.ts";
import type { FetchedStoreState } from "../core/forks.ts";
import {
  assignRevision,
  MAX_REVISIONS,
  type NewRevision,
  POLICY_KIND,
  type Revision,
} from "../core/revision.ts";
import { StreamUsage } from "../core/stream-usage.ts";
import type { ValueSigner } from "../resource-store.ts";
import { type ParsedRevision, revisionFromJson, revisionToJson } from "./stored-json.ts";
import { StreamFeed } from "./stream-feed.ts";

/** The key of the padding that reserves storage. Earlier releases use it too. Only resource keys contain a dot. */
export const RESERVE_KEY = "rehearsal";

/** The overhead of a NATS message beyond key and value: the rest of the subject, headers and framing. */
const MESSAGE_BYTES = 128;

/**
 * A stream's identity is in its description. Its creation time cannot serve as one: when several replicas
 * create it at once, NATS servers may store different times, and a new leader reports its own.
 */
const DESCRIPTION = /^Weir policies (\d{1,16})( repaired)?$/;

export function streamDescription(identity: number): string {
  return `Weir policies ${identity}`;
}

export interface BucketOptions {
  readonly bucket: string;
  readonly clock: Clock;
  readonly random: Random;
  /** Set in an initialised cluster. */
  readonly signer?: ValueSigner | undefined;
}

export type BucketState = Omit<FetchedStoreState, "history"> &
  Pick<StreamConfigAndState, "messageCount" | "depth" | "copies">;

/** One entry of the stream. `content` is `undefined` when it is no resource, or cannot be read. */
export interface BucketEntry {
  readonly revision: number;
  readonly content: Revision | undefined;
  readonly isLast: boolean;
}

export type RevisionFilter = (revision: Revision, isSigned: boolean) => boolean;

const ALL: RevisionFilter = () => true;

/** Resources in a JetStream key-value bucket, over one connection. Calls reject after the connection closes. */
export class NatsBucket {
  readonly stream: BucketStream;
  /** The stream's usage, as observed through `follow` and this replica's writes. */
  usage = new StreamUsage(MAX_REVISIONS);
  /** `usage` includes every message up to this revision. */
  watchedRevision = 0;
  /** The stream's limits at the last call of `state()`. */
  limits: Pick<StreamConfigAndState, "depth" | "maxBytes" | "allowsRemoval"> = {
    depth: MAX_REVISIONS,
    maxBytes: Number.POSITIVE_INFINITY,
    allowsRemoval: false,
  };
  readonly #options: BucketOptions;
  readonly #unreadable = new Map<string, string>();
  /** The stream's identity at the last call of `state()`. */
  #identity = 0;
  #feed: StreamFeed | undefined;

  constructor(stream: BucketStream, options: BucketOptions) {
    this.stream = stream;
    this.#options = options;
  }

  /** Fetches the bucket's state, and creates the bucket if it does not exist. */
  async state(): Promise<BucketState> {
    const facts = await this.stream.facts(streamDescription(this.#newIdentity()));
    const state = { ...facts, ...identityOf(facts) };
    this.#identity = state.identity;
    this.limits = facts;
    return state;
  }

  /** Gives the stream an identity above `former`, so that replicas accept its content even if theirs differs. */
  async markRepaired(former: number): Promise<void> {
    const identity = Math.max(this.#newIdentity(), this.#identity + 1, former + 1);
    await this.stream.update({ description: `${streamDescription(identity)} repaired` });
  }

  /** Sets the number of revisions that NATS keeps per resource. */
  async setDepth(depth: number): Promise<void> {
    await this.stream.update({ depth });
    this.usage = this.usage.atDepth(depth);
  }

  /** Reads a resource's latest revision, and the `previous` argument for its next `put`. @throws LaterFormatError */
  async head(
    key: ResourceKey,
    admits = ALL,
  ): Promise<{ newest: Revision | undefined; previous: number }> {
    const entry = await this.stream.last(bucketKeyOf(key));
    if (entry === undefined) return { newest: undefined, previous: 0 };
    const newest = this.#decode(entry, admits);
    if (newest instanceof LaterFormatError) throw newest;
    return { newest: newest instanceof Error ? undefined : newest, previous: entry.revision };
  }

  /** Explains why a key's latest value, as seen by `follow`, is ignored; `""` if all values are readable. */
  get unreadable(): string {
    const [first = ""] = this.#unreadable.values();
    return first;
  }

  isUnreadable(key: ResourceKey): boolean {
    return this.#unreadable.has(bucketKeyOf(key));
  }

  /**
   * @param isAlone also deletes all older revisions of the resource, atomically.
   * @returns `undefined` when `previous` is not the latest revision any more.
   */
  async put(change: NewRevision, previous: number, isAlone = false): Promise<Revision | undefined> {
    const value = revisionToJson(change, this.#options.signer);
    const revision = await this.#publish(bucketKeyOf(change.key), value, { previous, isAlone });
    return revision === undefined ? undefined : assignRevision(change, revision, this.#identity);
  }

  /** Reserves storage by writing padding, which replaces the previous padding. */
  async reserve(bytes: number): Promise<void> {
    await this.#publish(RESERVE_KEY, " ".repeat(bytes), { isAlone: true });
  }

  /**
   * Rewrites the padding, which NATS accepts only while it is within its limit with that padding in place.
   * @returns `false` if another replica has removed or replaced the padding
   */
  async confirmReserve({ revision: previous, value = "" }: StreamMessage): Promise<boolean> {
    return (await this.#publish(RESERVE_KEY, value, { previous, isAlone: true })) !== undefined;
  }

  /** Reports all stored entries, then each new one, in order. @returns a function that ends the watch. */
  follow(listener: (entry: BucketEntry) => void, admits = ALL): Promise<() => void> {
    this.#unreadable.clear();
    this.usage = new StreamUsage(this.limits.depth);
    this.watchedRevision = 0;
    const take = (message: StreamMessage, isLast: boolean): void => {
      if (feed !== this.#feed) return;
      const { key, revision, value } = message;
      this.watchedRevision = revision;
      const decoded = this.#decode(message, admits);
      if (decoded instanceof Error) this.#unreadable.set(key, decoded.message);
      else this.#unreadable.delete(key);
      const content = decoded instanceof Error ? undefined : decoded;
      const isAlone = key === RESERVE_KEY || content?.clearedInTerm !== undefined;
      this.usage.add(key, { revision, bytes: bytesOf(key, value) }, isAlone);
      listener({ revision, isLast, content });
    };
    const identity = this.#identity;
    const feed: StreamFeed = new StreamFeed({
      stream: this.stream,
      clock: this.#options.clock,
      isSameStream: (facts) => identityOf(facts).identity === identity,
      listener: take,
    });
    this.#feed = feed;
    return feed.start();
  }

  /** The latest revision that the current watch has pushed, excluding revisions fetched by polling. */
  get pushedRevision(): number {
    return this.#feed?.pushedRevision ?? 0;
  }

  #newIdentity(): number {
    const { clock, random } = this.#options;
    return Math.floor(clock.wallMs()) * 1_000 + Math.floor(random() * 1_000);
  }

  async #publish(key: string, value: string, options: PublishOptions): Promise<number | undefined> {
    const revision = await this.stream.publish(key, value, options);
    if (revision !== undefined)
      this.usage.add(key, { revision, bytes: bytesOf(key, value) }, options.isAlone);
    return revision;
  }

  #decode(entry: StreamMessage, admits: RevisionFilter): Revision | Error | undefined {
    const key = resourceKeyOf(entry.key);
    if (key === undefined) return undefined;
    const where = `the key ${entry.key} in the NATS bucket ${this.#options.bucket}`;
    const value = this.#valueOf(entry, key, where);
    if (value instanceof Error) return value;
    const { isUnsigned, ...change } = value;
    const revision = assignRevision(change, entry.revision, this.#identity);
    if (admits(revision, !isUnsigned)) return revision;
    return new Error(
      `${where} was deleted or set back by a client of NATS, which has no effect; apply the resource again, or remove it with \`weir delete\``,
    );
  }

  #valueOf(entry: StreamMessage, key: ResourceKey, where: string): ParsedRevision | Error {
    // Treat `nats kv del` and `purge` as a deletion, because a replica that starts later cannot find the resource.
    if (entry.value === undefined) {
      const by = { changedBy: "NATS", changeId: `nats-${entry.revision}` };
      return { key, spec: undefined, changedAtMs: entry.createdMs, ...by, isUnsigned: true };
    }
    try {
      const change = revisionFromJson(entry.value, where, this.#options.signer);
      if (change.key === key) return change;
    } catch (error) {
      if (error instanceof LaterFormatError) return error;
    }
    return new Error(
      `${where} holds a value that Weir did not write; apply the resource again, or remove the key with \`nats kv del\``,
    );
  }
}

function identityOf(facts: StreamConfigAndState): Pick<BucketState, "identity" | "isRepaired"> {
  const [, identity, repaired] = DESCRIPTION.exec(facts.description) ?? [];
  // A stream that was created by hand has no identity in its description, so its creation time is used.
  return { identity: Number(identity ?? facts.createdMs), isRepaired: repaired !== undefined };
}

function bytesOf(key: string, value = ""): number {
  return MESSAGE_BYTES + key.length + Buffer.byteLength(value);
}

/** Names contain no dot, so the key is unambiguous. Policies keep the keys of release 0.1. */
export function bucketKeyOf(key: ResourceKey): string {
  const { kind, namespace, name } = splitResourceKey(key);
  return kind === POLICY_KIND ? `${namespace}.${name}` : `${namespace}.${name}.${kind}`;
}

function resourceKeyOf(text: string): ResourceKey | undefined {
  const [namespace = "", name = "", kind = POLICY_KIND] = text.split(".");
  const key = keyOfName({ kind, namespace, name });
  const isValid = isName(namespace) && isName(name) && isKindName(kind);
  return isValid && bucketKeyOf(key) === text ? key : undefined;
}
