import type { Socket } from "node:net";
import type { InboundCaller } from "../../identity/mesh-identity.ts";
import type { MutualTlsAcceptor } from "../../identity/tls/mutual-tls-acceptor.ts";
import { RENEWAL_PROTOCOL } from "../../identity/tls/renewal-protocol.ts";
import { TransientMap } from "../../shared/core/transient-map.ts";
import type { AdmissionQueues } from "../../shared/listener/admission.ts";
import { blockSelfDial, unblockSelfDial } from "../../shared/listener/dial.ts";
import {
  type Listener,
  type ListenOptions,
  listen,
  startTimeoutSweep,
} from "../../shared/listener/listen.ts";
import type { BindOptions } from "../../shared/listener/listener.ts";
import type { ListenerSecurity } from "../../shared/listener/listener-security.ts";
import type { Log } from "../../shared/log/log.ts";
import { ioBatch } from "../connections/io-batch.ts";
import type { ExchangeHandler } from "../exchange.ts";
import { CLIENT_IDLE_TIMEOUT_MS, Http1ClientConnection } from "../http1/client-connection.ts";
import { Http2ClientConnection } from "../http2/client-connection.ts";
import { MUX_PROTOCOL } from "../mux/frames.ts";
import { MuxServer } from "../mux/mux-server.ts";
import { createRefusalLogger } from "../tcp/tcp-listener.ts";
import { TunnelConnection, type TunnelOptions } from "../tcp/tunnel-connection.ts";
import { ClientTokenVerifier } from "./client-tokens.ts";
import type { EndpointPools } from "./endpoint-pools.ts";
import type { ClientConnectionRelay, RelayContext } from "./relay-context.ts";

/** A local port whose connections all go to one declared upstream. */
export interface UpstreamPort {
  readonly listen: string;
  /** The host as the application addresses it, such as `orders:8080`. */
  readonly host: string;
}

export interface ProxyListenerOptions {
  readonly handler: ExchangeHandler;
  readonly pools: EndpointPools;
  readonly admission: AdmissionQueues;
  /** How long a client may take to send a request's head. Default: 15 s. */
  readonly headTimeoutMs?: number;
  /** TLS and tokens. Default: plaintext, and no token is required. */
  readonly security?: ListenerSecurity;
  /** Identifies callers by their certificates, at an inbound port with mutual TLS. */
  readonly mesh?: MutualTlsAcceptor | undefined;
  /** Set for a public port, which serves clients outside the mesh. */
  readonly edge?: Pick<RelayContext, "trusts" | "scheme"> & { readonly idleTimeoutMs: number };
}

const DEFAULT_HEAD_TIMEOUT_MS = 15_000;

const PORT = {
  name: "requests",
  flag: "--listen",
  errorCode: "INVALID_ARGUMENT",
  protocols: ["h2", "http/1.1"],
  takeOver: false,
} as const;

const SOCKET_COUNT = 8;

/** How long a drained plain caller's connection may be idle. A busier caller is told to reconnect in a response. */
const DRAINED_IDLE_MS = 2_000;

/** Accepts client connections. Each starts as HTTP/1.1 and switches when the preface of HTTP/2 arrives. */
export class ProxyListener {
  readonly #context: RelayContext;
  /** The context of an inbound port's callers without an identity. It inherits from the listener's context. */
  readonly #plainContext: RelayContext;
  readonly #certificates: ListenerSecurity["certificates"];
  readonly #mesh: MutualTlsAcceptor | undefined;
  readonly #headTimeoutMs: number;
  /** The relay of each client socket. On a TLS port, a socket is added after its handshake. */
  readonly #relays = new TransientMap<Socket, ClientConnectionRelay>();
  readonly #tunnels = new Map<Socket, { readonly host: string; readonly context: RelayContext }>();
  readonly #plainSockets = new WeakSet<Socket>();
  #listener: Listener | undefined;
  #allowDialling: (() => void) | undefined;
  #stopSweep: (() => void) | undefined;

  constructor({
    handler,
    pools,
    admission,
    headTimeoutMs,
    security = {},
    mesh,
    edge,
  }: ProxyListenerOptions) {
    this.#mesh = mesh;
    const scheme = edge?.scheme ?? (security.certificates === undefined ? "http" : "https");
    this.#context = {
      handler,
      pools,
      admission,
      scheme,
      tokens: security.tokens && new ClientTokenVerifier(security.tokens),
      isStopping: false,
      trusts: edge?.trusts,
      maxIdleMs: edge?.idleTimeoutMs ?? CLIENT_IDLE_TIMEOUT_MS,
      speakHttp2: (socket, bytes, caller) => {
        this.#relays.set(socket, new Http2ClientConnection(this.#context, socket, bytes, caller));
      },
      openTunnel: (socket, host, bytes) => this.#openTunnel(socket, host, bytes),
    };
    const plain: Pick<RelayContext, "speakHttp2"> = {
      speakHttp2: (socket, bytes, caller) => {
        this.#relays.set(
          socket,
          new Http2ClientConnection(this.#plainContext, socket, bytes, caller),
        );
      },
    };
    this.#plainContext = Object.assign(Object.create(this.#context), plain);
    this.#headTimeoutMs = headTimeoutMs ?? DEFAULT_HEAD_TIMEOUT_MS;
    this.#certificates = security.certificates;
  }

  /**
   * @param address `127.0.0.1:15001`; port 0 lets the system choose.
   * @returns the address with the port that was bound.
   * @throws MeshError when it cannot be bound.
   */
  async listen(address: string, options: Partial<ListenOptions> = {}): Promise<string> {
    const protocols =
      this.#mesh === undefined
        ? PORT.protocols
        : [RENEWAL_PROTOCOL, MUX_PROTOCOL, ...PORT.protocols];
    const { admission } = this.#context;
    const crowds = { socketCount: SOCKET_COUNT, admission };
    const port = {
      ...PORT,
      protocols,
      certificates: this.#certificates,
      admission,
      crowds,
      beforeCut: this.#failWrites,
      ...options,
    };
    const listener = await listen(address, port, (socket) => this.#accept(socket));
    return this.#opened(listener);
  }

  /**
   * An alternative to `listen` that opens a port whose connections all go to one host.
   * @returns the address with the port that was bound.
   * @throws MeshError when the port cannot be bound.
   */
  async listenFor(
    { listen: address, host }: UpstreamPort,
    bind: BindOptions,
    log: Log,
  ): Promise<string> {
    const port = {
      name: `the upstream ${host}`,
      flag: "--upstream",
      beforeCut: this.#failWrites,
      ...bind,
    };
    const refused = createRefusalLogger(log, address, host);
    const listener = await listen(address, port, (socket) => {
      this.#track(socket);
      this.#openTunnel(socket, host, undefined, refused);
    });
    blockSelfDial(listener.bound);
    this.#allowDialling = () => unblockSelfDial(listener.bound);
    return this.#opened(listener);
  }

  /** An alternative to `listenFor` that serves a connection to `host`, which a port shared by several proxies has accepted. */
  adopt(
    socket: Socket,
    host: string,
    refused: (why: string) => void,
    handler = this.#context.handler,
  ): void {
    if (socket.destroyed) return;
    this.#track(socket);
    this.#openTunnel(
      socket,
      host,
      undefined,
      refused,
      Object.assign(Object.create(this.#context), { handler }),
    );
  }

  /**
   * Stops accepting connections. Requests on open ones are still served, and their responses ask the client to
   * close the connection, so that no request is lost. Resolves when all connections are closed.
   *
   * @param graceMs closes remaining connections after this time.
   * @param idleGraceMs closes idle connections after this time. Shorter than `graceMs` when no other process has
   *   taken over the port.
   */
  async stop(graceMs: number, idleGraceMs = graceMs): Promise<void> {
    this.#context.isStopping = true;
    for (const relay of this.#relays.values()) relay.drain();
    const idle = setTimeout(() => {
      // Connections that become idle later also get this grace period, because their clients may still send a request.
      this.#context.maxIdleMs = idleGraceMs;
      setImmediate(() => this.#sweep(0));
    }, idleGraceMs);
    const closed = this.#listener?.stop(graceMs) ?? this.#closeAdopted(graceMs);
    this.#allowDialling?.();
    this.#allowDialling = undefined;
    await closed;
    clearTimeout(idle);
    this.#stopSweep?.();
  }

  /**
   * Ends the connections of plain callers as `stop` does, but still accepts new ones. The application would do the same
   * when it stops, but its `Connection: close` and GOAWAY do not pass a proxy.
   */
  drainPlainCallers(): void {
    this.#plainContext.isStopping = true;
    this.#plainContext.maxIdleMs = DRAINED_IDLE_MS;
    for (const socket of this.#relays.keys())
      if (this.#plainSockets.has(socket)) this.#relays.get(socket)?.drain();
  }

  /** See `Listener.setAccepting`. */
  async setAccepting(isAccepting: boolean): Promise<void> {
    await this.#listener?.setAccepting(isAccepting);
  }

  readonly #failWrites = (): void => {
    for (const relay of [...this.#relays.values()]) relay.failWrites?.();
  };

  async #closeAdopted(graceMs: number): Promise<void> {
    const sockets = [...this.#relays.keys()];
    const cut = setTimeout(() => {
      this.#failWrites();
      for (const socket of sockets) socket.destroy();
    }, graceMs);
    await Promise.all(
      sockets.map((socket) => new Promise((resolve) => socket.once("close", resolve))),
    );
    clearTimeout(cut);
  }

  #opened(listener: Listener): string {
    this.#listener = listener;
    return listener.bound;
  }

  /** Timeouts are checked only while there are connections, because an agent can have hundreds of idle listeners. */
  #track(socket: Socket): void {
    socket.once("close", () => this.#relays.delete(socket));
    this.#stopSweep ??= startTimeoutSweep(this.#headTimeoutMs, (elapsedMs) =>
      this.#sweep(elapsedMs),
    );
  }

  #accept(socket: Socket): void {
    if (this.#mesh?.tryHandleRenewal(socket)) return;
    const drain = (one: Socket): void => this.#relays.get(one)?.drain();
    const caller = this.#mesh?.identifyCaller(socket, () => drain(socket));
    if (!("alpnProtocol" in socket) || socket.alpnProtocol !== MUX_PROTOCOL) {
      this.#serve(socket, caller);
      return;
    }
    const isVerified = Boolean(caller?.id) && caller?.distrust === undefined;
    const accept = (stream: Socket): void => this.#serve(stream, caller);
    this.#track(socket);
    this.#relays.set(socket, new MuxServer(this.#context, socket, { isVerified, accept, drain }));
  }

  #serve(socket: Socket, caller: InboundCaller | undefined): void {
    this.#track(socket);
    if (caller?.id === "") this.#plainSockets.add(socket);
    const context = caller?.id === "" ? this.#plainContext : this.#context;
    const connection = new Http1ClientConnection(context, socket, caller);
    this.#relays.set(socket, connection);
    // A pooled connection would keep the handshake's verdict, and refuse a request after the caller's root has arrived.
    if (caller?.distrust !== undefined) connection.drain();
  }

  #openTunnel(
    socket: Socket,
    host: string,
    bytes?: Buffer,
    refused?: TunnelOptions["refused"],
    outer: RelayContext = this.#context,
  ): void {
    const speakHttp = () => {
      const context = this.#contextVia(host, outer);
      this.#tunnels.set(socket, { host, context });
      this.#relays.set(socket, new Http1ClientConnection(context, socket));
    };
    const tunnel = new TunnelConnection(outer, socket, { host, speakHttp, refused }, bytes);
    this.#relays.set(socket, tunnel);
  }

  /**
   * Creates the context for requests inside a tunnel, whose token was checked at the CONNECT. The result inherits from
   * the listener's context, so it sees `isStopping` change.
   */
  #contextVia(host: string, { handler }: RelayContext): RelayContext {
    const own: Pick<RelayContext, "tokens" | "handler" | "speakHttp2"> = {
      tokens: undefined,
      handler: {
        handle: (exchange) => handler.handle(exchange, host),
        rejected: (request) => handler.rejected?.(request),
        protocolOf: (other, fallback) => handler.protocolOf(other, fallback),
        hasLeft: (other) => handler.hasLeft?.(other) === true,
      },
      speakHttp2: (socket, bytes) => {
        this.#relays.set(socket, new Http2ClientConnection(context, socket, bytes));
      },
    };
    const context: RelayContext = Object.assign(Object.create(this.#context), own);
    return context;
  }

  #sweep(elapsedMs: number): void {
    // A connection whose request waits in the batch is not idle.
    ioBatch.run();
    for (const [socket, { host, context }] of this.#tunnels) {
      if (socket.destroyed) this.#tunnels.delete(socket);
      else if (context.handler.hasLeft?.(host)) this.#relays.get(socket)?.drain();
    }
    for (const relay of this.#relays.values()) relay.waited(elapsedMs, this.#headTimeoutMs);
    if (this.#relays.size > 0) return;
    this.#stopSweep?.();
    this.#stopSweep = undefined;
  }
}
