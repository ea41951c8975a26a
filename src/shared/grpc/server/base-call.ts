import type { ServerHttp2Stream } from "node:http2";

/** Smaller messages are not shared, because their copies come from Node's buffer pool. */
const MIN_SHARED_BYTES = 4 * 1024;

/** The internals of grpc-js's call object that Weir uses. Source: grpc-js 1.14, `BaseServerInterceptingCall`. */
interface BaseCall {
  readonly stream: ServerHttp2Stream;
  serializeMessage(message: unknown): Buffer;
}

const framed = new WeakMap<Uint8Array, Buffer>();

/** Returns the grpc-js call beneath all interceptors. Source: grpc-js 1.14, server-call.ts and server-interceptors.ts. */
export function baseGrpcCallOf(call: object): BaseCall | undefined {
  let layer: unknown = Reflect.get(call, "call");
  while (typeof layer === "object" && layer !== null) {
    if (Reflect.get(layer, "stream") !== undefined) return layer as BaseCall;
    layer = Reflect.get(layer, "nextCall");
  }
  return undefined;
}

/**
 * Lets streams that send the same message share one length-prefixed copy. Otherwise grpc-js copies the message for each
 * stream, which costs hundreds of megabytes when thousands of clients connect at once.
 */
export function shareLargeMessages(call: object): void {
  const base = baseGrpcCallOf(call);
  if (base !== undefined) base.serializeMessage = serializeOnce;
}

function serializeOnce(this: BaseCall, message: unknown): Buffer {
  const { serializeMessage } = Object.getPrototypeOf(this) as BaseCall;
  if (!(message instanceof Uint8Array) || message.length < MIN_SHARED_BYTES)
    return serializeMessage.call(this, message);
  return framed.getOrInsertComputed(message, () => serializeMessage.call(this, message));
}
