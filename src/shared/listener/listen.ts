import { createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import { joinHostPort, parseHostPort, portOf } from "../core/host-port.ts";
import { errorMessage, MeshError, type MeshErrorCode } from "../core/mesh-error.ts";
import { quoteUntrusted } from "../core/text.ts";
import { TransientMap } from "../core/transient-map.ts";
import { errorCodeAndMessage } from "../network/error-text.ts";
import { closeIfLowOnFiles } from "../process/open-files.ts";
import { repeatTogether } from "../timing/repeat.ts";
import { systemClock } from "../timing/system-clock.ts";
import type { ServerCertificates } from "../tls/certificates.ts";
import { type AdmissionQueues, admitConnection, waitForEmptyAcceptQueue } from "./admission.ts";
import { acquirePort, type SocketOptions } from "./bound-port.ts";
import { keepClientChains } from "./client-chain.ts";
import { failWritesAfterReset } from "./lost-connection.ts";
import { handshakeOptions, serverTlsOptions } from "./tls-options.ts";
import { detectTls, type TlsDetectionOptions } from "./tls-or-plaintext.ts";

/** How many connections over a port's limit are accepted briefly, for SPARE_MS, to send them an error response. */
const SPARE_CONNECTIONS = 1_024;
const SPARE_MS = 5_000;

/** How long a port without plaintext waits for a relay's greeting, before the TLS handshake's own timeout begins. */
const GREETING_MS = 1_000;

/** Creates a handler for new connections, which calls `accept` with the socket or with a TLS socket on top of it. */
export type Acceptor = (accept: (socket: Socket) => void) => (socket: Socket) => void;

export interface ListenOptions extends SocketOptions {
  /** The port's name in error messages, such as `the admin port`. */
  readonly name: string;
  /** The flag that sets the port's address, such as `--admin`. */
  readonly flag: string;
  /** The error code if binding fails, which decides the program's exit code. Default: LISTEN_FAILED. */
  readonly errorCode?: MeshErrorCode;
  /** Enables TLS. Updated certificates apply to new connections. */
  readonly certificates?: ServerCertificates | undefined;
  /** With `certificates`: accepts plaintext on the same port. Such sockets have no property `encrypted`. */
  readonly alsoPlaintext?: TlsDetectionOptions | undefined;
  /** With `certificates`: confirms a relay's greeting. The port must then restrict the connections that are `isRelayed`. */
  readonly acceptsRelay?: boolean;
  /** Overrides the TLS options, for example with `MESH_SERVER_TLS`. */
  readonly tls?: TlsOptions | undefined;
  /** Used instead of `certificates` by a port that reads data before the TLS handshake. */
  readonly acceptor?: Acceptor;
  /** Makes new connections and their TLS handshakes wait for admission. Admin ports leave it out, so that they respond during an overload. */
  readonly admission?: AdmissionQueues;
  /** The protocols to offer by ALPN, in order of preference. */
  readonly protocols?: readonly string[];
  /** Connections over this limit are accepted briefly, so that clients get an error response. Default: no limit. */
  readonly maxConnections?: number;
  /** Whether the port still accepts connections when the process is low on file descriptors. */
  readonly usesReserve?: boolean;
  /** May still write to the connections that `stop` is about to close. */
  readonly beforeCut?: () => void;
}

export interface Listener {
  /** `host:port` with the host as configured, and the port as bound. */
  readonly address: string;
  /** `host:port` with the bound IP address and port. */
  readonly bound: string;
  /**
   * With `false`, the kernel refuses new connections until a call with `true`. Open connections continue.
   * @throws MeshError if the port cannot be bound again
   */
  setAccepting(isAccepting: boolean): Promise<void>;
  /** Stops accepting, and resolves when all connections are closed. @param graceMs closes the rest after this time */
  stop(graceMs?: number): Promise<void>;
}

/**
 * Listens on a port in a way that lets a successor process take it over without a gap.
 * @param accept receives each connection after its TLS handshake; the socket allows half-open. If `isFull`, the
 * connection exceeds `maxConnections`: respond to one request and close it.
 * @throws MeshError that names the address and the fix.
 */
export async function listen(
  address: string,
  options: ListenOptions,
  accept: (socket: Socket, isFull: boolean) => void,
): Promise<Listener> {
  const wanted = parseHostPort(address);
  if (wanted === undefined) {
    const message = `cannot listen on ${quoteUntrusted(address)}: write HOST:PORT, for example 127.0.0.1:15001`;
    throw new MeshError("INVALID_ARGUMENT", message);
  }
  const sockets = new TransientMap<Socket, true>();
  const { admission, maxConnections = Number.POSITIVE_INFINITY } = options;
  let servedCount = 0;
  let acceptedCount = 0;
  const server = createPortServer(options, (socket) => {
    socket.allowHalfOpen = true;
    // The `close` event is enough, but an unhandled `error` event would end the process.
    socket.on("error", ignore);
    if ("encrypted" in socket) failWritesAfterReset(socket);
    const isFull = servedCount >= maxConnections;
    if (isFull) setTimeout(() => socket.destroy(), SPARE_MS).unref();
    else if (maxConnections !== Number.POSITIVE_INFINITY) {
      servedCount++;
      socket.once("close", () => servedCount--);
    }
    accept(socket, isFull);
  });
  const allClosed = Promise.withResolvers<void>();
  let isStopped = false;
  let waiting: Promise<void> | undefined = options.serveAfter?.then(() => {
    waiting = undefined;
  });
  const open = (socket: Socket): void => {
    // Undo the pause, so that the socket behaves like a new one: data flows once a listener is added.
    Object.assign(socket, { readableFlowing: null }).read(0);
    server.emit("connection", socket);
  };
  const serve = admission
    ? (socket: Socket) => admitConnection(admission.connections, socket, () => open(socket))
    : open;
  const held = await acquirePort(wanted, options, (socket) => {
    acceptedCount++;
    if (!options.usesReserve && closeIfLowOnFiles(socket, "accepted")) return;
    if (sockets.size >= maxConnections + SPARE_CONNECTIONS) return void socket.destroy();
    sockets.set(socket, true);
    socket.once("close", () => {
      sockets.delete(socket);
      if (isStopped && sockets.size === 0) allClosed.resolve();
    });
    if (waiting === undefined) return serve(socket);
    socket.on("error", ignore);
    void waiting.then(() => socket.destroyed || serve(socket));
  }).catch((error: unknown) => {
    server.close();
    throw listenError(address, options, error);
  });
  return {
    address: joinHostPort(wanted.host, held.port),
    bound: joinHostPort(held.host, held.port),
    setAccepting: (isAccepting) =>
      held.setAccepting(isAccepting).catch((error: unknown) => {
        throw listenError(address, { ...options, takeOver: undefined }, error);
      }),
    async stop(graceMs = 0) {
      const endMs = performance.now() + graceMs;
      // A takeover must lose nothing, and even an idle process has accepted no connection while it began to stop.
      const emptiesQueue = options.takeOver !== undefined || admission?.isOverloaded;
      if (graceMs > 0 && emptiesQueue && held.isLastHolder())
        await waitForEmptyAcceptQueue(() => acceptedCount, graceMs / 2);
      isStopped = true;
      held.release();
      const cut = setTimeout(
        () => {
          options.beforeCut?.();
          for (const socket of sockets.keys()) socket.destroy();
        },
        Math.max(0, endMs - performance.now()),
      );
      if (sockets.size > 0) await allClosed.promise;
      clearTimeout(cut);
      server.close();
    },
  };
}

/** Calls `sweep` at least once a second, as one timer for all connections' timeouts. @returns a stop function */
export function startTimeoutSweep(
  shortestMs: number,
  sweep: (elapsedMs: number) => void,
): () => void {
  const intervalMs = Math.min(1_000, shortestMs);
  let startMs = performance.now();
  return repeatTogether(systemClock, intervalMs, () => {
    // The first sweep may come early, and must not shorten a timeout.
    const elapsedMs = Math.min(intervalMs, Math.ceil(performance.now() - startMs));
    startMs = Number.NEGATIVE_INFINITY;
    // Sweep after sockets are read. Otherwise, after a stall, a connection with an unread request would seem idle.
    setImmediate(sweep, elapsedMs);
  });
}

/** Creates a port's TCP or TLS server. Pass it connections that were accepted elsewhere by emitting `connection`. */
export function createPortServer(port: ListenOptions, accept: (socket: Socket) => void): Server {
  const {
    certificates,
    protocols = [],
    tls = {},
    alsoPlaintext,
    acceptsRelay = false,
    admission,
  } = port;
  const enter = port.acceptor?.(accept);
  if (enter) return createServer({ noDelay: true }, (socket) => enter(socket.on("error", ignore)));
  if (certificates === undefined) return createServer({ noDelay: true }, accept);
  const context = () => ({ ...serverTlsOptions(certificates), ...tls });
  // Set `allowHalfOpen` only after the handshake. Otherwise a connection that ends during the handshake would never
  // close.
  const options = {
    noDelay: true,
    ALPNProtocols: [...protocols],
    ...handshakeOptions(certificates),
  };
  const secure = createTlsServer({ ...options, ...context() }, accept);
  if (tls.requestCert === true) keepClientChains(secure);
  // Node reports failed and slow handshakes, but leaves their sockets open.
  secure.on("tlsClientError", (_error, socket) => socket.destroy());
  const begin = (socket: Socket): void => void secure.emit("connection", socket);
  const handshake = admission
    ? (socket: Socket) => admission.admitHandshake(socket, () => begin(socket))
    : begin;
  const detection = { ...(alsoPlaintext ?? { silenceMs: () => GREETING_MS }), acceptsRelay };
  const server =
    alsoPlaintext || acceptsRelay
      ? mixedServer(handshake, detection, alsoPlaintext ? accept : handshake)
      : createServer({ noDelay: true }, handshake);
  server.once(
    "close",
    certificates.onChange(() => secure.setSecureContext(context())),
  );
  return server;
}

function mixedServer(
  handshake: (socket: Socket) => void,
  detection: TlsDetectionOptions,
  accept: (socket: Socket) => void,
): Server {
  return createServer({ noDelay: true }, (socket) => {
    socket.on("error", ignore);
    detectTls(socket, detection, (isTls) => {
      if (isTls) handshake(socket);
      else {
        accept(socket);
        // Resumes the socket only if it has a `data` listener, so that it behaves like a new socket.
        if (socket.listenerCount("data") > 0) socket.resume();
      }
    });
  });
}

export function listenError(address: string, options: ListenOptions, cause: unknown): MeshError {
  const { name, flag, takeOver, errorCode = "LISTEN_FAILED" } = options;
  const orShare = takeOver === undefined ? "" : ", or take the port over with --take-over";
  const foreign = `this machine does not have that address; choose one that it has with ${flag}`;
  const advice: Readonly<Record<string, string>> = {
    EADDRINUSE: `port ${portOf(address)} is in use, another process holds it; stop that one, or choose another port with ${flag}${orShare}`,
    EACCES: `not permitted; choose a port above 1023 with ${flag}`,
    EADDRNOTAVAIL: foreign,
    ENOTFOUND: foreign,
    EAFNOSUPPORT: `this machine has no IPv6; choose an IPv4 address, such as 0.0.0.0, with ${flag}`,
  };
  const why = advice[errorCodeAndMessage(cause).code] ?? errorMessage(cause);
  return new MeshError(errorCode, `cannot listen on ${address} for ${name}: ${why}`, { cause });
}

function ignore(): void {}
