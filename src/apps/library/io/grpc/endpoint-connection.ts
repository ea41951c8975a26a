import { type ChannelOptions, experimental, connectivityState as State } from "@grpc/grpc-js";
import type { TlsDialer } from "../../../../identity/tls/endpoint-tls.ts";
import type { ChannelEndpoint } from "../../../../proxy/upstream/channel-balancing.ts";
import { HOST_RECHECK_MS, sharedHostLookup } from "../../../../shared/network/host-lookup.ts";
import { EndpointTlsConnector, withOwnConnection } from "./endpoint-tls-connector.ts";

/**
 * The connection to one endpoint. Host names are resolved here, because gRPC would resolve them only when connecting,
 * and share the connection by name. When the addresses change, gRPC keeps a connection whose address remains; otherwise
 * it connects to a new address, then closes the old connection gracefully.
 */
export class EndpointConnection extends experimental.LeafLoadBalancer {
  readonly #endpoint: ChannelEndpoint;
  #options: ChannelOptions;
  readonly #tls: EndpointTlsConnector | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** The hosts last passed to gRPC, sorted and joined. */
  #hosts = "";

  constructor(
    endpoint: ChannelEndpoint,
    helper: experimental.ChannelControlHelper,
    ofChannel: ChannelOptions,
    dialer?: TlsDialer,
  ) {
    const { address, port } = endpoint;
    const place = address.kind === "unix" ? { path: address.value } : { host: address.value, port };
    const tls = endpoint.tls && new EndpointTlsConnector(endpoint, endpoint.tls, dialer, helper);
    const options =
      tls?.options(ofChannel) ??
      (endpoint.returnCount > 0 ? withOwnConnection(ofChannel, -endpoint.returnCount) : ofChannel);
    super({ addresses: [place] }, tls?.helper ?? helper, options, "");
    this.#endpoint = endpoint;
    this.#options = options;
    this.#tls = tls;
    if (tls === undefined) return;
    tls.onReplace = () => {
      this.#options = tls.options(ofChannel);
      this.updateEndpoint(this.getEndpoint(), this.#options);
    };
    // gRPC keeps using a connection until its successor is ready, which never happens at a revoked instance.
    tls.onDistrust = () => {
      super.destroy();
      this.startConnecting();
    };
  }

  start(): void {
    if (this.#endpoint.address.kind !== "hostname") {
      this.startConnecting();
      return;
    }
    this.#timer = setInterval(() => void this.#followName(), HOST_RECHECK_MS).unref();
    void this.#followName();
  }

  override destroy(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    if (this.#tls !== undefined) {
      this.#tls.onReplace = () => undefined;
      this.#tls.onDistrust = () => undefined;
    }
    super.destroy();
  }

  async #followName(): Promise<void> {
    const { address, port } = this.#endpoint;
    const found = await sharedHostLookup.addresses(address.value).catch(() => []);
    if (this.#timer === undefined || (found.length === 0 && this.#hosts !== "")) return;
    // If the lookup fails, pass the name itself, so that gRPC reports the DNS error to callers.
    const hosts = found.length > 0 ? found.map((one) => one.address) : [address.value];
    const sorted = hosts.toSorted().join();
    if (sorted === this.#hosts) return;
    this.#hosts = sorted;
    this.updateEndpoint({ addresses: hosts.map((host) => ({ host, port })) }, this.#options);
    if (this.getConnectivityState() === State.IDLE) this.startConnecting();
  }
}
