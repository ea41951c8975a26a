import { constants, type ServerHttp2Stream } from "node:http2";
import type { ServerDuplexStream } from "@grpc/grpc-js";
import { baseCallOf } from "./base-call.ts";

/** A peer that takes not one message between two looks does not read. Slow ones take one in less, at 100 kbit/s too. */
export const UNREAD_MS = 30_000;

/** The part of a call that shows how much waits for its peer. */
export type AnsweredCall = Pick<
  ServerDuplexStream<unknown, unknown>,
  "writableLength" | "destroyed"
>;

/**
 * Resets a stream whose peer reads nothing. Its answers would stay in memory for as long as the connection is open, also
 * after the stream ended, because the end waits behind them.
 *
 * @returns stops the watch. Call it when the peer has read everything, before more is written.
 */
export function resetWhenUnread(call: AnsweredCall): () => void {
  // More may still be written now, so the first look only counts.
  let left = Number.POSITIVE_INFINITY;
  const timer = setInterval(() => {
    const { writableLength, destroyed } = call;
    if (writableLength > 0 && writableLength < left && !destroyed) {
      left = writableLength;
      return;
    }
    clearInterval(timer);
    // gRPC clients report it as RESOURCE_EXHAUSTED.
    if (writableLength > 0) http2StreamOf(call)?.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
  }, UNREAD_MS);
  timer.unref();
  return () => clearInterval(timer);
}

/** The HTTP/2 stream of a call. grpc-js has no way to reset a call. */
export function http2StreamOf(call: object): ServerHttp2Stream | undefined {
  return baseCallOf(call)?.stream;
}
