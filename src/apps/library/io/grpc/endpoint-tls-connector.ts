import { type ChannelOptions, experimental } from "@grpc/grpc-js";
import type { TlsDialer } from "../../../../identity/tls/endpoint-tls.ts";
import type { ChannelEndpoint } from "../../../../proxy/upstream/channel-balancing.ts";
import { invariant } from "../../../../shared/core/invariant.ts";
import type { EndpointTls } from "../../../../shared/core/mesh-tls.ts";
import { upgradeSocketToTls } from "../tls-upgrade.ts";

/** gRPC shares a connection only if the channel options are equal, so changing this option forces a new one. */
const CONNECTION_OPTION = "weir.tls_connection";

let connectionCount = 0;

/** Returns options with which gRPC shares a connection and its backoff only for the same key. Default: a new key. */
export function withOwnConnection(
  options: ChannelOptions,
  key = ++connectionCount,
): ChannelOptions {
  return { ...options, [CONNECTION_OPTION]: key };
}

/**
 * Adds TLS to the connections of one endpoint by replacing each subchannel's connector. gRPC supports credentials only
 * per channel, but a service's endpoints differ in TLS during a migration.
 */
export class EndpointTlsConnector {
  /** Called when the endpoint's leaf load balancer must reconnect with the new `options`. */
  onReplace: () => void = () => undefined;
  /** Called when the connection in use must get no further calls, even if no other connection can be opened. */
  onDistrust: () => void = () => undefined;
  readonly helper: experimental.ChannelControlHelper;
  #connection = ++connectionCount;
  /** The number of the connection that was established last. */
  #established: unknown;

  constructor(
    { address }: ChannelEndpoint,
    tls: EndpointTls,
    dialer: TlsDialer | undefined,
    helper: experimental.ChannelControlHelper,
  ) {
    invariant(dialer !== undefined, "a mesh whose endpoints have TLS can dial them");
    this.helper = experimental.createChildChannelControlHelper(helper, {
      createSubchannel: (place, options) => {
        const subchannel = helper.createSubchannel(place, options);
        const real = subchannel.getRealSubchannel() as unknown as {
          secureConnector?: experimental.SecureConnector;
        };
        const own = real.secureConnector;
        invariant(own !== undefined, "this version of @grpc/grpc-js lets the mesh add TLS");
        const connection: unknown = options[CONNECTION_OPTION];
        const replace = () => this.#replace(connection);
        const distrusted = () => void (connection === this.#established && this.onDistrust());
        real.secureConnector = {
          connect: async (plain) => {
            const dial = { tls, address, replace, distrusted };
            const socket = await upgradeSocketToTls(plain, dialer, dial, "h2");
            this.#established = connection;
            return { socket, secure: tls.kind === "backend" };
          },
          waitForReady: () => Promise.resolve(),
          getCallCredentials: () => own.getCallCredentials(),
          destroy: () => own.destroy(),
        };
        return subchannel;
      },
    });
  }

  options(ofChannel: ChannelOptions): ChannelOptions {
    return { ...ofChannel, [CONNECTION_OPTION]: this.#connection };
  }

  #replace(connection: unknown): void {
    if (connection !== this.#connection) return;
    this.#connection = ++connectionCount;
    this.onReplace();
  }
}
