import {
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
} from "@grpc/grpc-js";
import { MeshError } from "../../../core/model/mesh-error.ts";
import { peerTimeout } from "../../../core/resilience/peer-timeout.ts";
import { systemClock } from "../../system-clock.ts";
import { toServiceError } from "../status.ts";
import type { FinishedCalls } from "./finished-calls.ts";

/** Health needs no token on any port, and reflection none on a port without tokens. */
const SMALL = /^\/grpc\.(health|reflection)\./;

/** Their longest message names a service, a symbol or a file. */
export const MAX_SMALL_BYTES = 4 * 1024;

/** Time to send such a message: far more than a slow network needs. */
export const MAX_SMALL_MS = 5_000;

/**
 * Limits the calls that strangers may make. The limits of other calls would let a caller without a token fill the memory
 * with large messages that never end.
 */
export function smallCalls(finished: FinishedCalls): ServerInterceptor {
  return ({ path, requestStream }, call) => {
    // Other calls pay nothing: this is the call itself, which has the same methods.
    if (!SMALL.test(path)) return call as unknown as ServerInterceptingCall;
    limitMessages(call);
    // Handlers of streams see them from the start, and limit the wait themselves.
    if (requestStream) return call as unknown as ServerInterceptingCall;
    const cancelTimeout = peerTimeout(systemClock, MAX_SMALL_MS, () => {
      const failure = toServiceError(tooSlow());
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

export function tooSlow(): MeshError {
  const message = `the request did not arrive within ${MAX_SMALL_MS / 1_000} s; send it whole and at once`;
  return new MeshError("TIMEOUT", message);
}

/**
 * grpc-js has one limit for all methods of a server, which it copies to each call.
 * Source: grpc-js 1.14, server-interceptors.ts and stream-decoder.ts.
 */
function limitMessages(call: ServerInterceptingCallInterface): void {
  // For what a compressed message may become.
  Reflect.set(call, "maxReceiveMessageSize", MAX_SMALL_BYTES);
  Reflect.set(Reflect.get(call, "decoder"), "maxReadMessageLength", MAX_SMALL_BYTES);
}
