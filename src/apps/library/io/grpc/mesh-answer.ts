import { status as Code, type experimental, type Metadata } from "@grpc/grpc-js";

type Subchannel = NonNullable<experimental.PickResult["subchannel"]>;

export type CallListener = Parameters<ReturnType<Subchannel["getRealSubchannel"]>["createCall"]>[3];

/**
 * The maximum time to hold a response while waiting for its status. The OS keeps a killed process's connections open
 * until it has freed the process's memory, which was measured at 30 ms.
 */
export const LONGEST_HOLD_MS = 100;

/** The maximum number of methods remembered as streaming. Further methods have their first message held. */
const MAX_METHODS = 1_000;

/** Status codes for which a held response is discarded: gRPC retries the call, or the caller has aborted it. */
const DISCARD_RESPONSE_CODES: ReadonlySet<Code> = new Set([
  Code.UNAVAILABLE,
  Code.CANCELLED,
  Code.DEADLINE_EXCEEDED,
]);

/**
 * Holds back the response of a retryable call until its status arrives. A server writes headers, message and status
 * separately, and gRPC never retries after it has seen headers. Without the hold, killing a server between those writes
 * fails a call; under load, every second kill did so.
 *
 * gRPC does not expose which methods stream, so a stream's first message is also held, for up to `LONGEST_HOLD_MS`.
 * Once a method has sent a second message, its responses are not held again.
 */
export class GrpcResponseHold {
  readonly #streaming = new Set<string>();

  /** @param method the method's path, `/package.Service/Method` */
  hold(method: string, listener: CallListener): CallListener {
    if (this.#streaming.has(method)) return listener;
    return heldListener(listener, () => {
      if (this.#streaming.size < MAX_METHODS) this.#streaming.add(method);
    });
  }
}

/** @param streams called when a second message arrives */
function heldListener(listener: CallListener, streams: () => void): CallListener {
  let headers: Metadata | undefined;
  let first: unknown;
  let messageCount = 0;
  let timer: NodeJS.Timeout | undefined;
  let isHolding = true;
  const release = () => {
    if (!isHolding) return;
    isHolding = false;
    clearTimeout(timer);
    if (headers !== undefined) listener.onReceiveMetadata(headers);
    if (messageCount > 0) listener.onReceiveMessage(first);
    first = undefined;
  };
  return {
    onReceiveMetadata: (metadata) => {
      headers = metadata;
      // After a process pause, timers fire before I/O. setImmediate lets pending data be read first.
      timer = setTimeout(() => setImmediate(release), LONGEST_HOLD_MS);
    },
    onReceiveMessage: (content: unknown) => {
      if (messageCount === 1) streams();
      if (messageCount > 0) release();
      else if (isHolding) first = content;
      messageCount += 1;
      if (!isHolding) listener.onReceiveMessage(content);
    },
    onReceiveStatus: (status) => {
      if (DISCARD_RESPONSE_CODES.has(status.code)) isHolding = false;
      clearTimeout(timer);
      release();
      listener.onReceiveStatus(status);
    },
  };
}
