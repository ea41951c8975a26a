import {
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
} from "@grpc/grpc-js";
import { MeshError } from "../../core/mesh-error.ts";
import { startPeerTimeout } from "../../core/peer-timeout.ts";
import { systemClock } from "../../timing/system-clock.ts";
import { toServiceError } from "../status.ts";
import type { FinishedCallCounter } from "./finished-calls.ts";

/** Matches health and reflection calls. Health never needs a token; reflection needs one if the port has tokens. */
const SMALL = /^\/grpc\.(health|reflection)\./;

/** The message size limit for health and reflection calls, which only name a service, a symbol or a file. */
export const MAX_SMALL_CALL_BYTES = 4 * 1024;

/** The timeout for receiving a health or reflection request: far more than a slow network needs. */
export const SMALL_CALL_TIMEOUT_MS = 5_000;

/**
 * Limits the size and duration of health and reflection requests. With the general limits, an unauthenticated caller
 * could exhaust memory with large messages that never finish.
 */
export function smallCallLimiter(finished: FinishedCallCounter): ServerInterceptor {
  return ({ path, requestStream }, call) => {
    // Other calls are not wrapped, to avoid overhead. The cast is safe, because both types have the same methods.
    if (!SMALL.test(path)) return call as unknown as ServerInterceptingCall;
    limitMessages(call);
    // Streaming handlers run from the start of the call, and enforce their own timeout.
    if (requestStream) return call as unknown as ServerInterceptingCall;
    const cancelTimeout = startPeerTimeout(systemClock, SMALL_CALL_TIMEOUT_MS, () => {
      const failure = toServiceError(requestTooSlowError());
      finished.of(path)(failure.code);
      call.sendStatus(failure);
    });
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveHalfClose(pass) {
            cancelTimeout();
            pass();
          },
          onCancel: cancelTimeout,
        }),
    });
  };
}

export function requestTooSlowError(): MeshError {
  const message = `the request did not arrive within ${SMALL_CALL_TIMEOUT_MS / 1_000} s; send it whole and at once`;
  return new MeshError("TIMEOUT", message);
}

/**
 * Lowers one call's message size limit. grpc-js only has a server-wide limit, which it copies to each call.
 * Source: grpc-js 1.14, server-interceptors.ts and stream-decoder.ts.
 */
function limitMessages(call: ServerInterceptingCallInterface): void {
  // Limits the size after decompression.
  Reflect.set(call, "maxReceiveMessageSize", MAX_SMALL_CALL_BYTES);
  Reflect.set(Reflect.get(call, "decoder"), "maxReadMessageLength", MAX_SMALL_CALL_BYTES);
}
