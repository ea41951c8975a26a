import type {
  PublishOptions,
  StreamConfigAndState,
  StreamMessage,
} from "../../../src/apps/control-plane/resources/bucket-stream.ts";
import { MAX_REVISIONS } from "../../../src/apps/control-plane/resources/core/revision.ts";

/** An immutable snapshot of a stream, also used as a backup. */
export interface StreamContent {
  readonly description: string;
  readonly depth: number;
  readonly maxBytes: number;
  readonly lastRevision: number;
  readonly messages: readonly StreamMessage[];
}

export function emptyStream(description: string): StreamContent {
  const limits = { depth: MAX_REVISIONS, maxBytes: Number.POSITIVE_INFINITY };
  return { description, ...limits, lastRevision: 0, messages: [] };
}

export function storedBytesOf(messages: readonly StreamMessage[]): number {
  return messages.reduce((sum, { key, value = "" }) => sum + 100 + key.length + value.length, 0);
}

export function streamFactsOf(stream: StreamContent, allowsRemoval: boolean): StreamConfigAndState {
  const { messages, ...rest } = stream;
  const copies = { wanted: 1, current: 1 };
  return { ...rest, createdMs: 0, messageCount: messages.length, allowsRemoval, copies };
}

export function lastMessageOf({ messages }: StreamContent, key: string): StreamMessage | undefined {
  return messages.findLast((one) => one.key === key);
}

/** @returns `undefined` when `previous` is not the key's latest revision */
export function appendToStream(
  stream: StreamContent,
  { key, value }: Pick<StreamMessage, "key" | "value">,
  { previous, isAlone }: PublishOptions,
): StreamContent | undefined {
  if (previous !== undefined && previous !== (lastMessageOf(stream, key)?.revision ?? 0))
    return undefined;
  const revision = stream.lastRevision + 1;
  const { messages } = withoutMessages(stream, (one) => isAlone && one.key === key);
  const message = { key, value, revision, createdMs: 0 };
  return applyStreamLimits({ ...stream, lastRevision: revision, messages: [...messages, message] });
}

export function withoutMessages(
  stream: StreamContent,
  isRemoved: (message: StreamMessage) => boolean,
): StreamContent {
  return { ...stream, messages: stream.messages.filter((one) => !isRemoved(one)) };
}

/** Applies the limits as NATS does: `max_bytes` removes the oldest messages, even a key's only message. */
export function applyStreamLimits(stream: StreamContent): StreamContent {
  const counts = new Map<string, number>();
  let bytes = 0;
  const kept = stream.messages.toReversed().filter((one) => {
    const count = (counts.get(one.key) ?? 0) + 1;
    counts.set(one.key, count);
    if (count > stream.depth) return false;
    bytes += storedBytesOf([one]);
    return bytes <= stream.maxBytes;
  });
  return { ...stream, messages: kept.reverse() };
}
