import { type ChannelOptions, experimental, connectivityState as State } from "@grpc/grpc-js";
import { FOLLOW_MS, sharedLookup } from "../../../../io/host-lookup.ts";
import type { TlsDialer } from "../../../../io/identity/endpoint-tls.ts";
import type { ChannelEndpoint } from "../../../../ports/channel-balancing.ts";
import { LeafTls } from "./leaf-tls.ts";

/**
 * The connection to one endpoint. gRPC would look a host name up only to connect, and share that connection by name, so it
 * is given the name's addresses. When they change, it keeps a connection to one that stays; otherwise it connects first, and
 * closes the former connection after its calls.
 */
export class MeshLeaf extends experimental.LeafLoadBalancer {
  readonly #endpoint: ChannelEndpoint;
  #options: ChannelOptions;
  readonly #tls: LeafTls | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** The hosts that gRPC was given last, sorted. */
  #hosts = "";

  constructor(
    endpoint: ChannelEndpoint,
    helper: experimental.ChannelControlHelper,
    ofChannel: ChannelOptions,
    dialer?: TlsDialer,
  ) {
    const { address, port } = endpoint;
    const place = address.kind === "unix" ? { path: address.value } : { host: address.value, port };
    const tls = endpoint.tls && new LeafTls(endpoint, endpoint.tls, dialer, helper);
    const options = tls?.options(ofChannel) ?? ofChannel;
    super({ addresses: [place] }, tls?.helper ?? helper, options, "");
    this.#endpoint = endpoint;
    this.#options = options;
    this.#tls = tls;
    if (tls === undefined) return;
    tls.onReplace = () => {
      this.#options = tls.options(ofChannel);
      this.updateEndpoint(this.getEndpoint(), this.#options);
    };
  }

  start(): void {
    if (this.#endpoint.address.kind !== "hostname") {
      this.startConnecting();
      return;
    }
    this.#timer = setInterval(() => void this.#followName(), FOLLOW_MS).unref();
    void this.#followName();
  }

  override destroy(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    if (this.#tls !== undefined) this.#tls.onReplace = () => undefined;
    super.destroy();
  }

  async #followName(): Promise<void> {
    const { address, port } = this.#endpoint;
    const found = await sharedLookup.addresses(address.value).catch(() => []);
    if (this.#timer === undefined || (found.length === 0 && this.#hosts !== "")) return;
    // Without an address gRPC gets the name, and tells callers why it cannot connect.
    const hosts = found.length > 0 ? found.map((one) => one.address) : [address.value];
    const sorted = hosts.toSorted().join();
    if (sorted === this.#hosts) return;
    this.#hosts = sorted;
    this.updateEndpoint({ addresses: hosts.map((host) => ({ host, port })) }, this.#options);
    if (this.getConnectivityState() === State.IDLE) this.startConnecting();
  }
}
