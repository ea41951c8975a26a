import { isDeepStrictEqual } from "node:util";
import { headers, type JetStreamManager, type NatsConnection, type StreamInfo } from "nats";
import {
  bucketStreamName,
  isMissingStream,
  readMessageFrom,
} from "../../../../shared/nats/kv-bucket.ts";
import { bucketKeyOf, streamDescription } from "../../resources/io/nats-bucket.ts";
import { ensureResourceBucket, type StreamOptions } from "../../resources/io/nats-stream.ts";
import { revisionToJson } from "../../resources/io/stored-json.ts";
import type { SavedResources, ValueSigner } from "../../resources/resource-store.ts";

/** The stream description that marks an unfinished copy. Replacing the description commits the copy. */
const UNFINISHED = "Weir copy in progress";

/** The key of the filler messages that stand in for removed revisions. Real resource keys have two or three parts. */
const GAP_KEY = "gap";

const GAP_BATCH = 200;

/** The JetStream request timeout. It allows for each write to be synced to disk on two servers. */
export const JETSTREAM_TIMEOUT_MS = 5_000;

/** The header that `nats kv del` and `purge` set. Other headers are write conditions, and are not copied. */
const OPERATION = "KV-Operation";

interface Entry {
  readonly revision: number;
  readonly subject: string;
  readonly value: string;
  readonly operation: string;
}

/** The full content of the resource stream, as far as replicas can observe it. */
export interface StreamContent {
  /** The stream description, which contains the stream's identity. */
  readonly description: string;
  /** The number of revisions kept per resource, or `undefined` for the default. */
  readonly depth?: number;
  readonly lastRevision: number;
  /** Ordered by revision. */
  readonly entries: readonly Entry[];
}

export function toStreamContent(
  { identity, revisions }: SavedResources,
  bucket: string,
  signer: ValueSigner,
): StreamContent {
  const entries = revisions
    .toSorted((a, b) => a.revision - b.revision)
    .map((one) => ({
      revision: one.revision,
      subject: `$KV.${bucket}.${bucketKeyOf(one.key)}`,
      value: revisionToJson(one, signer),
      operation: "",
    }));
  const lastRevision = entries.at(-1)?.revision ?? 0;
  return { description: streamDescription(identity), lastRevision, entries };
}

/** The resource stream on one NATS server or cluster, as the source or target of a copy. Methods reject on NATS errors. */
export class ResourceStream {
  readonly #connection: NatsConnection;
  readonly #manager: JetStreamManager;
  readonly #options: StreamOptions;
  readonly #name: string;

  constructor(connection: NatsConnection, manager: JetStreamManager, options: StreamOptions) {
    this.#connection = connection;
    this.#manager = manager;
    this.#options = options;
    this.#name = bucketStreamName(options.bucket);
  }

  async isFinished(): Promise<boolean> {
    try {
      return (await this.#manager.streams.info(this.#name)).config.description !== UNFINISHED;
    } catch (error) {
      if (isMissingStream(error)) return false;
      throw error;
    }
  }

  /** Creates the stream, marked as an unfinished copy, unless it exists. */
  async prepare(): Promise<StreamInfo> {
    const info = await ensureResourceBucket(this.#manager, this.#options, UNFINISHED);
    if (info.cluster !== undefined && !info.cluster.leader) throw new Error("there is no leader");
    return info;
  }

  async read(): Promise<StreamContent> {
    const { config, state } = await this.#manager.streams.info(this.#name);
    const entries: Entry[] = [];
    while (entries.length < state.messages) {
      const from = (entries.at(-1)?.revision ?? 0) + 1;
      const message = await readMessageFrom(this.#manager, this.#options.bucket, from);
      const { seq: revision, subject, header } = message;
      entries.push({
        revision,
        subject,
        value: message.string(),
        operation: header.get(OPERATION),
      });
    }
    const { description = "", max_msgs_per_subject: depth } = config;
    return { description, depth, lastRevision: state.last_seq, entries };
  }

  /**
   * Writes the content with its original revision numbers, so that replicas see the same stream as before. Resumes an
   * interrupted copy, and leaves a finished stream unchanged.
   */
  async write(content: StreamContent): Promise<void> {
    const { streams } = this.#manager;
    const { config, state } = await this.prepare();
    if (config.description !== UNFINISHED) return;
    const { description, depth = config.max_msgs_per_subject, entries, lastRevision } = content;
    if (depth !== config.max_msgs_per_subject)
      await streams.update(this.#name, { max_msgs_per_subject: depth });
    let last = state.last_seq;
    for (const entry of entries.filter(({ revision }) => revision > state.last_seq)) {
      await this.#fill(entry.revision - 1 - last);
      last = await this.#publish(entry);
    }
    await this.#fill(lastRevision - last);
    await streams.purge(this.#name, { filter: this.#gapSubject });
    const copy = await this.read();
    if (copy.description !== UNFINISHED) return;
    if (copy.lastRevision === lastRevision && isDeepStrictEqual(copy.entries, entries)) {
      await streams.update(this.#name, { description });
      return;
    }
    // The copy can differ from its source if an earlier write timed out but was stored anyway.
    if (!(await this.isFinished())) await streams.delete(this.#name);
    throw new Error("the copy differs from its source, and is made again");
  }

  get #gapSubject(): string {
    return `$KV.${this.#options.bucket}.${GAP_KEY}`;
  }

  /** Publishes filler messages to skip revisions, because NATS assigns consecutive sequence numbers. */
  async #fill(count: number): Promise<void> {
    const filler = { subject: this.#gapSubject, value: "", operation: "" };
    for (let left = count; left > 0; left -= GAP_BATCH) {
      const batch = Array.from({ length: Math.min(left, GAP_BATCH) }, () => this.#publish(filler));
      await Promise.all(batch);
    }
  }

  /** @returns the message's revision */
  async #publish({ subject, value, operation }: Omit<Entry, "revision">): Promise<number> {
    const marks = headers();
    if (operation !== "") marks.set(OPERATION, operation);
    const client = this.#connection.jetstream({ timeout: JETSTREAM_TIMEOUT_MS });
    return (await client.publish(subject, Buffer.from(value), { headers: marks })).seq;
  }
}
