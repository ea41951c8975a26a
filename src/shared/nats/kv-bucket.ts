import {
  DiscardPolicy,
  ErrorCode,
  type JetStreamManager,
  NatsError,
  StorageType,
  type StoredMsg,
  type StreamConfig,
  type StreamInfo,
} from "nats";
import type { Clock } from "../timing/clock.ts";
import { pause } from "../timing/pause.ts";
import { TimedOutError } from "./within-time.ts";

/** JetStream's error numbers. Source: nats-server, server/errors.json. */
const STREAM_NOT_FOUND = 10059;
const NAME_IN_USE = 10058;
const MAX_BYTES_REQUIRED = 10113;
/** Since NATS 2.11: an earlier write of the same key is still waiting for a quorum. */
const WRITE_PENDING = 10164;
const WRONG_LAST_SEQUENCE: readonly number[] = [10071, WRITE_PENDING];
/** JetStream's error codes for deleting a message that does not exist. */
const NOT_REMOVED: readonly number[] = [10043, 10057];

export interface BucketConfig {
  readonly bucket: string;
  /** The number of NATS servers that keep a copy: 1, or 3 for a NATS cluster. */
  readonly replicas: number;
  /** The number of values kept per key. */
  readonly history: number;
  /** The bucket's size limit, used only if the NATS account requires one. */
  readonly maxBytes: number;
  readonly more?: Partial<StreamConfig>;
}

/** Returns the name of a bucket's stream, by the convention of NATS clients. */
export function bucketStreamName(bucket: string): string {
  return `KV_${bucket}`;
}

/** Returns the stream behind a key-value bucket, creating it if it is missing. Safe for concurrent replicas. */
export async function ensureBucket(
  { streams }: JetStreamManager,
  { bucket, replicas, history, maxBytes, more }: BucketConfig,
): Promise<StreamInfo> {
  const name = bucketStreamName(bucket);
  const config = {
    name,
    subjects: [`$KV.${bucket}.>`],
    max_msgs_per_subject: history,
    num_replicas: replicas,
    storage: StorageType.File,
    discard: DiscardPolicy.New,
    allow_rollup_hdrs: true,
    deny_delete: true,
    // Reads go to the stream's leader, so that they see what another replica has just written.
    allow_direct: false,
    ...more,
  };
  const after = (code: number, next: () => Promise<StreamInfo>) => (error: unknown) =>
    codeOf(error) === code ? next() : Promise.reject(error);
  return streams
    .info(name)
    .catch(after(STREAM_NOT_FOUND, () => streams.add(config)))
    .catch(after(MAX_BYTES_REQUIRED, () => streams.add({ ...config, max_bytes: maxBytes })))
    .catch(after(NAME_IN_USE, () => streams.info(name)));
}

/** The latest value of a key, with its headers, which the key-value API of `nats` does not return. */
export function readLatestMessage(
  { streams }: JetStreamManager,
  bucket: string,
  key: string,
): Promise<StoredMsg | undefined> {
  return ignoreMissingMessage(
    streams.getMessage(bucketStreamName(bucket), { last_by_subj: `$KV.${bucket}.${key}` }),
  );
}

/** Resolves with `undefined` when the stream exists but has no such message. */
export async function ignoreMissingMessage(
  read: Promise<StoredMsg>,
): Promise<StoredMsg | undefined> {
  try {
    return await read;
  } catch (error) {
    const isAbsent = error instanceof NatsError && error.code === ErrorCode.JetStream404NoMessages;
    if (isAbsent && !isMissingStream(error)) return undefined;
    throw error;
  }
}

/** The first message whose revision is `from` or higher. Rejects when there is none. */
export function readMessageFrom(
  { streams }: JetStreamManager,
  bucket: string,
  from: number,
): Promise<StoredMsg> {
  const request = { seq: from, next_by_subj: `$KV.${bucket}.>` };
  return streams.getMessage(bucketStreamName(bucket), request);
}

export function isMissingStream(error: unknown): boolean {
  return codeOf(error) === STREAM_NOT_FOUND;
}

/** Resolves to `undefined` if the write was rejected because the key has a newer revision. */
export async function ignoreRevisionConflict<T>(written: Promise<T>): Promise<T | undefined> {
  try {
    return await written;
  } catch (error) {
    if (WRONG_LAST_SEQUENCE.includes(codeOf(error))) return undefined;
    throw error;
  }
}

/**
 * Repeats a write while an earlier write of the same key is pending, which usually takes milliseconds. A leader that
 * has lost its quorum reports such a conflict until it steps down.
 * @throws TimedOutError
 */
export async function retryWhileWritePending<T>(
  write: () => Promise<T>,
  limitMs: number,
  clock: Clock,
): Promise<T> {
  const deadlineMs = clock.nowMs() + limitMs;
  for (let delayMs = 5; ; delayMs *= 2) {
    try {
      return await write();
    } catch (error) {
      if (codeOf(error) !== WRITE_PENDING) throw error;
    }
    const remainingMs = deadlineMs - clock.nowMs();
    if (remainingMs <= 0) throw new TimedOutError("an earlier write was not committed");
    await pause(clock, Math.min(delayMs, remainingMs));
  }
}

/** Awaits a message's removal, and ignores the error if another replica has removed the message first. */
export async function ignoreAlreadyRemoved(removed: Promise<unknown>): Promise<void> {
  try {
    await removed;
  } catch (error) {
    if (!NOT_REMOVED.includes(codeOf(error))) throw error;
  }
}

function codeOf(error: unknown): number {
  return (error instanceof NatsError && error.api_error?.err_code) || 0;
}
