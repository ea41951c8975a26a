import type { Socket } from "node:net";
import { blockSelfDial, unblockSelfDial } from "../../shared/listener/dial.ts";
import { type Listener, listen } from "../../shared/listener/listen.ts";
import type { BindOptions } from "../../shared/listener/listener.ts";
import type { Log } from "../../shared/log/log.ts";
import { resetSocket } from "../connections/reset-socket.ts";
import type { ExchangeHandler } from "../exchange.ts";
import type { EndpointPools } from "../relay/endpoint-pools.ts";
import { awaitProxyHeader } from "./await-proxy-header.ts";
import { encodeProxyHeader, type ProxiedAddresses } from "./proxy-protocol.ts";
import { TcpExchange } from "./tcp-exchange.ts";

export interface TcpListenerSpec {
  /** The listen address, such as `127.0.0.1:5432`. With port 0, the system chooses the port. */
  readonly listen: string;
  /** The service's host name in the mesh, such as `postgres.default.weir`. */
  readonly host: string;
  /** Clients connect through a proxy that sends a PROXY header. Connections without one are refused. */
  readonly acceptProxyProtocol: boolean;
  /** Sends instances a PROXY header with the client's address. */
  readonly sendProxyProtocol: boolean;
}

export interface TcpListenerOptions {
  readonly handler: ExchangeHandler;
  readonly pools: EndpointPools;
  readonly log: Log;
}

/** The minimum interval between warnings about rejected connections. Clients cannot see the reason, so it is logged. */
const WARNING_INTERVAL_MS = 60_000;

const NOTHING = Buffer.alloc(0);

export class TcpListener {
  readonly #options: TcpListenerOptions;
  readonly #spec: TcpListenerSpec;
  #listener: Listener | undefined;
  readonly #refused: (why: string) => void;

  constructor(spec: TcpListenerSpec, options: TcpListenerOptions) {
    this.#options = options;
    this.#spec = spec;
    this.#refused = createRefusalLogger(options.log, spec.listen, spec.host);
  }

  /** @returns the address with the port that was bound. @throws MeshError when it cannot be bound. */
  async listen(bind: BindOptions): Promise<string> {
    const { listen: address, host } = this.#spec;
    const port = {
      name: host,
      flag: "the setting tcp",
      errorCode: "INVALID_ARGUMENT",
      ...bind,
    } as const;
    this.#listener = await listen(address, port, (socket) => this.#accept(socket));
    const { bound } = this.#listener;
    blockSelfDial(bound);
    this.#options.log.info({ listen: bound, service: host }, "forwarding TCP connections");
    return bound;
  }

  /** Stops accepting connections. Resolves when all are closed. @param graceMs closes the rest after this time. */
  async stop(graceMs: number): Promise<void> {
    const closed = this.#listener?.stop(graceMs);
    unblockSelfDial(this.#listener?.bound ?? "");
    await closed;
  }

  /** See `Listener.setAccepting`. */
  async setAccepting(isAccepting: boolean): Promise<void> {
    await this.#listener?.setAccepting(isAccepting);
  }

  #accept(socket: Socket): void {
    if (!this.#spec.acceptProxyProtocol) {
      this.#connect(socket, addressesOf(socket));
      return;
    }
    awaitProxyHeader(socket, (header) => {
      if (typeof header === "string") this.#refuse(socket, header);
      else this.#connect(socket, header.addresses);
    });
  }

  /**
   * @param addresses the client's original source and destination. `undefined` if no client is named, as when a load
   * balancer that sends PROXY protocol headers opens a connection for its own health check.
   */
  #connect(socket: Socket, addresses: ProxiedAddresses | undefined): void {
    const { handler, pools } = this.#options;
    const { host, sendProxyProtocol } = this.#spec;
    const client = {
      socket,
      address: addresses?.source.address ?? socket.remoteAddress ?? "",
      preamble: sendProxyProtocol ? encodeProxyHeader(addresses) : NOTHING,
      status: 0,
      connected: () => {},
      refuse: ({ message }: { readonly message: string }) => this.#refuse(socket, message),
    };
    handler.handle(new TcpExchange(host, client, pools));
  }

  #refuse(socket: Socket, why: string): void {
    resetSocket(socket);
    this.#refused(why);
  }
}

export function createRefusalLogger(log: Log, listen: string, host: string): (why: string) => void {
  let warnedAtMs = Number.NEGATIVE_INFINITY;
  return (why) => {
    const nowMs = performance.now();
    if (nowMs - warnedAtMs < WARNING_INTERVAL_MS) return;
    warnedAtMs = nowMs;
    log.warn({ listen, host, why }, "a TCP connection was refused");
  };
}

function addressesOf(socket: Socket): ProxiedAddresses | undefined {
  const { remoteAddress, remotePort = 0, localAddress, localPort = 0 } = socket;
  // The client has already left.
  if (remoteAddress === undefined || localAddress === undefined) return undefined;
  return {
    source: { address: remoteAddress, port: remotePort },
    destination: { address: localAddress, port: localPort },
  };
}
