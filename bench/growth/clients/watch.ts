/** Watch streams, as agents and custom clients open them. */
import type { ClientDuplexStream } from "@grpc/grpc-js";
import { ackToWire, updateFromWire } from "../../../src/discovery/wire/update.ts";
import {
  WatchEndpointsRequest,
  WatchEndpointsResponse,
  WatcherRole,
  WatchHello,
  WatchRequest,
  WatchResponse,
} from "../../../src/gen/weir/v1/discovery.ts";
import { type Api, encoded, inTime, message } from "./api.ts";

/** A stream that acknowledges every update. */
export class WatchStream {
  /** Resolves with the updates when each of the services has its list. */
  readonly lists: Promise<string>;
  readonly #stream: ClientDuplexStream<Buffer, Buffer>;

  /** @param all subscribes to `*` instead of the services' names */
  constructor(api: Api, agentId: string, services: readonly string[], all = false) {
    this.#stream = api.stream("/weir.v1.DiscoveryService/Watch");
    const role = WatcherRole.WATCHER_ROLE_DATA_PLANE;
    this.#send({ $case: "hello", value: message(WatchHello, { agentId, role }) });
    const named = services.map((service) => ({ namespace: "default", service, resume: undefined }));
    this.#send({ $case: "subscribe", value: { all, subscriptions: all ? [] : named } });
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    const missing = new Set(services);
    let text = "";
    this.#stream.on("error", reject).on("data", (bytes: Buffer) => {
      const { message: received } = WatchResponse.decode(bytes);
      if (received?.$case !== "update") return;
      const update = updateFromWire(received.value);
      const nonce = { ...update, chunk: update.type === "endpoints" ? update.chunk : 0 };
      const acks = [ackToWire({ nonce, rejected: [], digestMismatch: false, held: false })];
      this.#send({ $case: "acknowledge", value: { acks } });
      if (missing.size === 0) return;
      text += bytes.toString("latin1");
      const { lastChunk, service } = received.value;
      if (update.type === "endpoints" && lastChunk) missing.delete(service);
      if (missing.size === 0) resolve(text);
    });
    this.lists = inTime("the endpoint lists", promise);
  }

  sendEncoded(bytes: Buffer): void {
    if (this.#stream.writable) this.#stream.write(bytes);
  }

  /** Ends the stream as an agent that shuts down does. */
  close(): void {
    this.#stream.end();
  }

  #send(sent: WatchRequest["message"]): void {
    this.sendEncoded(encoded(WatchRequest, { message: sent }));
  }
}

/** Opens a Watch stream, and closes it when it has the services' lists. */
export async function watchOnce(
  api: Api,
  services: readonly string[],
  all = false,
): Promise<string> {
  const stream = new WatchStream(api, "visitor", services, all);
  return stream.lists.finally(() => stream.close());
}

/** Reads the first list of a stream in simple mode. */
export async function simpleListOnce(api: Api, service: string): Promise<string> {
  const stream = api.stream("/weir.v1.DiscoveryService/WatchEndpoints");
  stream.end(encoded(WatchEndpointsRequest, { service, simple: { cursor: Buffer.alloc(0) } }));
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  stream.on("error", reject).on("data", (bytes: Buffer) => {
    if (WatchEndpointsResponse.decode(bytes).message?.$case === "list")
      resolve(bytes.toString("latin1"));
  });
  return inTime("the list", promise).finally(() => stream.cancel());
}
