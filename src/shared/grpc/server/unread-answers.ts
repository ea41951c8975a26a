import { constants, type ServerHttp2Stream } from "node:http2";
import type { ServerDuplexStream } from "@grpc/grpc-js";
import { baseGrpcCallOf } from "./base-call.ts";

/** A peer that reads no message in this time is considered stalled. Even at 100 kbit/s, one message takes less. */
export const CLIENT_READ_TIMEOUT_MS = 30_000;

export type CallWithWriteBuffer = Pick<
  ServerDuplexStream<unknown, unknown>,
  "writableLength" | "destroyed"
>;

/**
 * Resets a stream whose peer reads nothing. Otherwise its responses would stay in memory while the connection is open,
 * even after the stream ended, because the end is queued behind them.
 *
 * @returns a function that stops the timer. Call it when the peer has read everything, before writing more.
 */
export function resetIfPeerNotReading(call: CallWithWriteBuffer): () => void {
  // The first check only records the buffer length, because the handler may still be writing.
  let left = Number.POSITIVE_INFINITY;
  const timer = setInterval(() => {
    const { writableLength, destroyed } = call;
    if (writableLength > 0 && writableLength < left && !destroyed) {
      left = writableLength;
      return;
    }
    clearInterval(timer);
    // gRPC clients report NGHTTP2_ENHANCE_YOUR_CALM as RESOURCE_EXHAUSTED.
    if (writableLength > 0) http2StreamOf(call)?.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
  }, CLIENT_READ_TIMEOUT_MS);
  timer.unref();
  return () => clearInterval(timer);
}

/** Returns a call's HTTP/2 stream, for operations that grpc-js lacks, such as resetting a call. */
export function http2StreamOf(call: object): ServerHttp2Stream | undefined {
  return baseGrpcCallOf(call)?.stream;
}
