import { headers, type JetStreamClient, type JetStreamManager, type NatsConnection } from "nats";
import { LaterFormatError } from "../core/later-format.ts";
import { explainJetStreamError, type JetStreamProblem } from "./jetstream-trouble.ts";
import {
  ensureBucket,
  ignoreRevisionConflict,
  isMissingStream,
  readLatestMessage,
} from "./kv-bucket.ts";
import type { LeaderLeaseStore } from "./leadership.ts";
import { dialNats, type NatsDialOptions } from "./nats-dial.ts";
import { NatsLink } from "./nats-link.ts";
import { describeForbidden } from "./nats-problem.ts";
import { serversToDial } from "./nats-settings.ts";
import { QuorumWatch } from "./quorum-watch.ts";
import { withNatsTimeout } from "./within-time.ts";

/**
 * The timeout of a NATS request for the leader lease. The timeout is far below a third of any sensible lease duration,
 * so a slow response makes the leader miss only one renewal and not lose the lease.
 */
const ANSWER_WITHIN_MS = 1_500;

/** The bucket's size limit, for accounts that require a limit. The bucket holds one short value. */
const MAX_BYTES = 1024 * 1024;

/** The header with the format version (default 1). Weir 0.1 would read a version in the value as the leader's id. */
const VERSION_HEADER = "Weir-Format";
const VERSION = 1;

/** The key-value API of `nats` neither sends nor returns headers, so the bucket's stream is used directly. */
interface Streams {
  readonly client: JetStreamClient;
  readonly manager: JetStreamManager;
  /** Creates the bucket when it is missing. */
  create(): Promise<void>;
}

export interface LeaseStoreOptions extends NatsDialOptions {
  /** The bucket's name. It must not be the policy bucket, because lease renewals would fill that bucket's history. */
  readonly bucket: string;
  /** The key of the lease. Each job has its own lease. */
  readonly job: string;
  /** The number of NATS servers that keep a copy: 1, or 3 for a NATS cluster. */
  readonly replicas: 1 | 3;
}

export interface NatsLeaseStore extends LeaderLeaseStore {
  /** Set while JetStream has no storage for a new value. */
  storageTrouble(): JetStreamProblem | undefined;
}

/**
 * Stores a leader's lease in a JetStream key-value bucket. Reads and writes go to the stream's leader, so a partitioned
 * server cannot serve them. @throws MeshError INVALID_ARGUMENT for a bad URL
 */
export function createNatsLeaseStore(options: LeaseStoreOptions): NatsLeaseStore {
  const { clock, random } = options;
  let streams: Streams | undefined;
  let problem = "there is no connection to NATS yet";
  let refused: { readonly trouble: JetStreamProblem; readonly revision: number } | undefined;
  const quorum = new QuorumWatch();
  const link = new NatsLink({
    servers: serversToDial(options),
    dial: (server) => dialNats(server, options),
    clock,
    random,
    events: {
      async ready(connection) {
        streams = await withNatsTimeout(
          openBucket(connection, options, quorum),
          2 * ANSWER_WITHIN_MS,
          clock,
          "opening the bucket",
        );
      },
      lost(_connection, { message }) {
        streams = undefined;
        problem = message;
      },
      replaced: () => undefined,
      // The problem is not logged here, because the next read or write fails with its message.
      problem({ message }) {
        problem = message;
      },
      denied(operation, subject) {
        quorum.denied();
        problem = `NATS forbids ${describeForbidden(operation, subject)}`;
      },
    },
  });
  link.start();
  const ask = <T>(question: (streams: Streams) => Promise<T>): Promise<T> => {
    if (streams === undefined) return Promise.reject(new Error(problem));
    const answer = withNatsTimeout(
      question(streams),
      2 * ANSWER_WITHIN_MS,
      clock,
      "access to the lease",
    );
    return quorum.follow(answer, true);
  };
  return {
    async read() {
      const entry = await ask((opened) => readCell(opened, options));
      // A newer revision shows that another replica has written, so storage is available again.
      if (refused !== undefined && (entry?.revision ?? 0) > refused.revision) refused = undefined;
      return entry;
    },
    async write(value, previousSeq) {
      try {
        const revision = await ask(({ client }) =>
          ignoreRevisionConflict(writeCell(client, options, value, previousSeq)),
        );
        if (revision !== undefined) refused = undefined;
        return revision;
      } catch (error) {
        const trouble = explainJetStreamError(error);
        if (trouble.kind !== "storage-full") throw error;
        refused = { trouble, revision: previousSeq };
        throw new Error(trouble.message, { cause: error });
      }
    },
    storageTrouble: () => refused?.trouble,
    lacksQuorum: () => quorum.isMissing,
    close: () => link.close(),
  };
}

async function openBucket(
  connection: NatsConnection,
  options: LeaseStoreOptions,
  quorum: QuorumWatch,
): Promise<Streams> {
  const client = connection.jetstream({ timeout: ANSWER_WITHIN_MS });
  const manager = await quorum.follow(
    connection.jetstreamManager({ timeout: ANSWER_WITHIN_MS }),
    false,
  );
  const create = () => ensureLeaseBucket(connection, manager, { ...options, ...options.live?.() });
  await create();
  return { client, manager, create };
}

export async function ensureLeaseBucket(
  connection: NatsConnection,
  manager: JetStreamManager,
  { bucket, replicas, clock }: Pick<LeaseStoreOptions, "bucket" | "replicas" | "clock">,
): Promise<void> {
  // Revisions serve as leader terms. They start at the Unix time, so that a recreated bucket has higher terms.
  const isTooOld = /^2\.\d\./.test(connection.info?.version ?? "");
  const more = isTooOld ? {} : { first_seq: Math.floor(clock.wallMs() / 1_000) };
  await ensureBucket(manager, { bucket, replicas, history: 1, maxBytes: MAX_BYTES, more });
}

/** @throws LaterFormatError */
async function readCell(
  { manager, create }: Streams,
  { bucket, job }: LeaseStoreOptions,
): ReturnType<LeaderLeaseStore["read"]> {
  const message = await readLatestMessage(manager, bucket, job).catch(async (error: unknown) => {
    if (!isMissingStream(error)) throw error;
    await create();
    return undefined;
  });
  if (message === undefined) return undefined;
  const version = Number(message.header.get(VERSION_HEADER));
  if (version > VERSION) {
    const where = `the key ${job} in the NATS bucket ${bucket}`;
    throw new LaterFormatError(where, version, VERSION, "remove it with `nats kv purge`");
  }
  return { revision: message.seq, value: message.string() };
}

async function writeCell(
  client: JetStreamClient,
  { bucket, job }: LeaseStoreOptions,
  value: string,
  previous: number,
): Promise<number> {
  const versioned = headers();
  versioned.set(VERSION_HEADER, String(VERSION));
  const { seq } = await client.publish(`$KV.${bucket}.${job}`, Buffer.from(value), {
    headers: versioned,
    expect: { lastSubjectSequence: previous },
  });
  return seq;
}
