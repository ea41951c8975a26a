/** An xDS client that uses the delta protocol, as Envoy does, and acknowledges every response. */
import type { ClientDuplexStream } from "@grpc/grpc-js";
import { Node } from "../../../src/gen/envoy/config/core/v3/base.ts";
import {
  DeltaDiscoveryRequest,
  DeltaDiscoveryResponse,
} from "../../../src/gen/envoy/service/discovery/v3/discovery.ts";
import { NAMES } from "../setup/catalog.ts";
import { type Api, encoded, inTime, message } from "./api.ts";

const PATH = "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources";

const TYPE_URLS = {
  cluster: "type.googleapis.com/envoy.config.cluster.v3.Cluster",
  endpoints: "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
  listener: "type.googleapis.com/envoy.config.listener.v3.Listener",
};

export class XdsStream {
  readonly #stream: ClientDuplexStream<Buffer, Buffer>;
  #onResponse: (text: string) => void = () => undefined;

  /** @param names none subscribes to all resources of the type */
  constructor(api: Api, type: keyof typeof TYPE_URLS, names: string[], userAgentName = "gRPC Go") {
    const typeUrl = TYPE_URLS[type];
    const node = message(Node, { id: "growth", userAgentName });
    this.#stream = api.stream(PATH);
    this.#send({ node, typeUrl, resourceNamesSubscribe: names });
    this.#stream.on("data", (bytes: Buffer) => {
      const { nonce } = DeltaDiscoveryResponse.decode(bytes);
      this.#send({ typeUrl, responseNonce: nonce });
      this.#onResponse(bytes.toString("latin1"));
    });
  }

  /** Resolves with the next responses, once they have mentioned all of these services. */
  next(services: readonly string[]): Promise<string> {
    const { promise, resolve } = Promise.withResolvers<string>();
    const missing = new Set(services);
    let all = "";
    this.#onResponse = (text) => {
      all += text;
      for (const name of text.match(NAMES.service) ?? []) missing.delete(name);
      if (missing.size === 0) resolve(all);
    };
    return inTime("the xDS resources", promise);
  }

  /** Like `next`, and closes the stream afterwards. */
  once(services: readonly string[]): Promise<string> {
    return this.next(services).finally(() => this.close());
  }

  close(): void {
    this.#stream.end();
  }

  #send(fields: Partial<DeltaDiscoveryRequest>): void {
    if (this.#stream.writable) this.#stream.write(encoded(DeltaDiscoveryRequest, fields));
  }
}
