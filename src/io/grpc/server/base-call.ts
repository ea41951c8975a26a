import type { ServerHttp2Stream } from "node:http2";

/** Smaller copies come from Node's pool of buffers. */
const MIN_SHARED_BYTES = 4 * 1024;

/** Source: grpc-js 1.14, `BaseServerInterceptingCall`. */
interface BaseCall {
  readonly stream: ServerHttp2Stream;
  serializeMessage(message: unknown): Buffer;
}

const framed = new WeakMap<Uint8Array, Buffer>();

/** What is behind the interceptors of a call. Source: grpc-js 1.14, server-call.ts and server-interceptors.ts. */
export function baseCallOf(call: object): BaseCall | undefined {
  let layer: unknown = Reflect.get(call, "call");
  while (typeof layer === "object" && layer !== null) {
    if (Reflect.get(layer, "stream") !== undefined) return layer as BaseCall;
    layer = Reflect.get(layer, "nextCall");
  }
  return undefined;
}

/**
 * grpc-js copies each message to put its length in front. When thousands of clients connect together, the copies of one
 * encoded list take hundreds of megabytes. With this, streams that write the same bytes share one copy.
 */
export function shareLargeMessages(call: object): void {
  const base = baseCallOf(call);
  if (base !== undefined) base.serializeMessage = serializeOnce;
}

function serializeOnce(this: BaseCall, message: unknown): Buffer {
  const { serializeMessage } = Object.getPrototypeOf(this) as BaseCall;
  if (!(message instanceof Uint8Array) || message.length < MIN_SHARED_BYTES)
    return serializeMessage.call(this, message);
  const bytes = framed.get(message) ?? serializeMessage.call(this, message);
  framed.set(message, bytes);
  return bytes;
}
