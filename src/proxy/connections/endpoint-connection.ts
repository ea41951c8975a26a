import type { Socket } from "node:net";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { isThisMachine } from "../../shared/core/loopback.ts";
import { startPeerTimeout } from "../../shared/core/peer-timeout.ts";
import { ConnectTimeoutError } from "../../shared/network/connect-timeout.ts";
import { closeIfLowOnFiles } from "../../shared/process/open-files.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";
import type { MuxStream } from "../mux/mux-stream.ts";
import { hasTunnelStatus, readTunnelStatus } from "../tcp/tunnel-status.ts";
import type { DeferredBytes } from "./deferred-bytes.ts";
import { openEndpointSocket, type PoolTlsSupport } from "./endpoint-socket.ts";
import { PACKET_LOSS } from "./packet-loss.ts";
import { resetSocket } from "./reset-socket.ts";
import { mustAwaitDrain, writeBorrowedBytes } from "./socket-writer.ts";
import { isPortConflict, SourcePorts } from "./source-ports.ts";

/** The current user of an endpoint connection, which receives the connection's events. */
export interface ConnectionUser {
  /** @param bytes valid only during the call. @returns `false` to pause until `resume`. */
  received(bytes: Buffer): boolean;
  /** The endpoint will send nothing more. */
  endpointEnded(): void;
  /** All written bytes were sent, and more can be written. */
  drained(): void;
  /** The connection is closed. @param error `undefined` for an orderly close. */
  closed(error: Error | undefined): void;
}

export class RequestNotStartedError extends Error {
  readonly end: "refused" | "too-large";

  constructor(message: string, end: RequestNotStartedError["end"]) {
    super(message);
    this.end = end;
  }
}

/** A connection that carries HTTP/1.1 requests to an endpoint, one at a time. */
export interface RequestCarrier {
  user: ConnectionUser | undefined;
  /** @param body valid only during the call. @returns `false` when the user should wait for `drained`. */
  write(head: string, body: Buffer): boolean;
  /** Closes the sending side. The endpoint can still respond. */
  end(): void;
  resume(): void;
  /** Reports a response timeout, which may mean that the endpoint's machine is down. */
  doubt(): void;
  /** The endpoint switched to another protocol, so the connection belongs to one client until it closes. */
  upgraded?(): void;
  /** Called when a response without a content length begins. Such a response may be a stream that lasts for hours. */
  streamBegan?(isEventStream: boolean): void;
  /** Closes the connection at once, without further events for its user. */
  destroy(): void;
}

export interface ConnectionOwner {
  /** Incremented by the pool's connections at each read, which shows whether the endpoint is alive. */
  readCount?: number;
  /** Counts the pool's opened connections. Growth during a connect timeout means that the accept queue was full. */
  readonly openedCount?: number;
  connected(connection: EndpointConnection): void;
  upgraded?(connection: EndpointConnection): void;
  closed(connection: EndpointConnection, error: Error | undefined): void;
}

/** Multiplies the connect timeout for a handshake, which costs each side 1 to 2 ms and may wait for the CPU. */
const HANDSHAKE_FACTOR = 4;

/**
 * A non-SSE response of unknown length counts as a stream only after this time, so that the pool limit still protects a
 * slow server.
 */
const STREAM_AFTER_MS = 5_000;

/** Ports belong to the machine, so all pools share them. */
const SOURCE_PORTS = new SourcePorts();

interface ConnectionWay {
  /** Needed for targets with TLS. */
  readonly tls?: PoolTlsSupport | undefined;
  /** Whether the connection tunnels one client's TCP connection. */
  readonly isTunnel?: boolean;
  /** Whether the tunnel only tests the endpoint, whose program should not see it. */
  readonly isProbe?: boolean;
  /** A stream of a multiplexed connection, to use instead of a new socket. */
  readonly stream?: MuxStream | undefined;
}

function readFrom(stream: MuxStream, received: (bytes: Buffer) => boolean): Socket {
  stream.onBytes = received;
  return stream.on(
    "data",
    (bytes: Buffer) => received(bytes) || stream.pause(),
  ) as unknown as Socket;
}

function isOnOwnNetwork({ address, isExternal }: AttemptTarget): boolean {
  return address.kind !== "unix" && !isExternal && !isThisMachine(address.value);
}

export class EndpointConnection implements RequestCarrier {
  user: ConnectionUser | undefined;
  answeredCount = 0;
  /** The number of periodic checks by the pool since the connection became idle. */
  idleSweeps = 0;
  /** The pool closes the idle connection after this many periodic checks, before the endpoint would close it. */
  maxIdleSweeps = 0;
  /** The `performance.now()` time when the connection became idle. Unset if the endpoint has announced its timeout. */
  idleSinceMs: number | undefined;
  isConnected = false;
  /** Whether opening this connection timed out although the endpoint has accepted or responded on other connections. */
  timedOutWhileBusy = false;
  /** Whether the endpoint closed the connection. */
  isEnded = false;
  isUpgraded = false;
  /** The `performance.now()` time from which the current response counts as a stream. */
  streamSinceMs: number | undefined;
  /** The socket, exposed for protocols that write frames directly. */
  socket: Socket & { readonly isDeaf?: boolean; readonly deferredReads?: DeferredBytes };
  /** Releases the connection's permit under a limit that several processes share. Called on close. */
  releasePermit: (() => void) | undefined;
  readonly #owner: ConnectionOwner;
  #cancelTimeout: () => void = () => undefined;
  #error: Error | undefined;
  /** True until the connection has opened or was destroyed. */
  #wantsSocket = true;

  constructor(
    target: AttemptTarget,
    connectTimeoutMs: number,
    owner: ConnectionOwner,
    way: ConnectionWay = {},
  ) {
    this.#owner = owner;
    const { sourceAddress } = target;
    const localPort = sourceAddress === undefined ? 0 : SOURCE_PORTS.take(sourceAddress);
    this.socket = this.#open(target, connectTimeoutMs, way, localPort);
  }

  #open(
    target: AttemptTarget,
    connectTimeoutMs: number,
    way: ConnectionWay,
    localPort: number,
  ): Socket {
    const { tls, isTunnel = false, isProbe = false, stream } = way;
    const received = (bytes: Buffer): boolean => this.#received(bytes);
    this.socket = stream
      ? readFrom(stream, received)
      : openEndpointSocket(target, {
          tls,
          isTunnel,
          isProbe,
          localPort,
          connectTimeoutMs,
          received,
        });
    if (target.sourceAddress !== undefined) SOURCE_PORTS.follow(target.sourceAddress, this.socket);
    // Allow more time for a multiplexed stream, which the remote agent must accept instead of the kernel.
    this.#cancelTimeout = this.startOpenTimeout(
      connectTimeoutMs * (stream ? HANDSHAKE_FACTOR : 1),
      "no connection",
    );
    this.socket.on("connect", () => {
      this.#cancelTimeout();
      if (closeIfLowOnFiles(this.socket, "dialled")) return;
      if (stream === undefined && !isProbe && isOnOwnNetwork(target))
        PACKET_LOSS.follow(this.socket, target.address.value);
      if (target.tls === undefined || stream !== undefined) this.#connected();
      else
        this.#cancelTimeout = this.startOpenTimeout(
          connectTimeoutMs * HANDSHAKE_FACTOR,
          "no TLS handshake",
        );
    });
    this.socket.on("secureConnect", () => {
      if (!hasTunnelStatus(this.socket)) this.#connected();
    });
    this.socket.on("end", () => this.#ended());
    this.socket.on("drain", () => this.user?.drained());
    this.socket.on("error", (error) => {
      this.isEnded = true;
      this.#error = error;
    });
    this.socket.on("close", () => {
      this.#cancelTimeout();
      if (localPort !== 0 && this.#wantsSocket && isPortConflict(this.#error)) {
        [this.#error, this.isEnded] = [undefined, false];
        this.#open(target, connectTimeoutMs, way, 0);
        return;
      }
      this.releasePermit?.();
      this.#owner.closed(this, this.#error);
      this.user?.closed(this.#error);
    });
    return this.socket;
  }

  /** Whether the connection can carry a request, as far as this side knows. */
  get isUsable(): boolean {
    const { destroyed, readableEnded, isDeaf } = this.socket;
    return !destroyed && !readableEnded && !isDeaf;
  }

  /**
   * Whether an idle HTTP/1.1 connection can carry another request. Bytes that wait in the batch would be mistaken for
   * its response. Without a user, they close the connection.
   */
  get isReusable(): boolean {
    return this.isUsable && this.socket.deferredReads?.isEmpty !== false;
  }

  write(head: string, body: Buffer): boolean {
    // Discard writes after a write failure, because the endpoint may still send a response.
    if (this.socket.isDeaf) return true;
    writeBorrowedBytes(this.socket, head, body);
    return !mustAwaitDrain(this.socket);
  }

  end(): void {
    this.socket.end();
  }

  resume(): void {
    this.socket.resume();
  }

  /**
   * Called after a response timeout. Does nothing, because no other request uses this connection, and the connection is
   * closed after the timeout.
   */
  doubt(): void {}

  streamBegan(isEventStream: boolean): void {
    this.streamSinceMs = performance.now() + (isEventStream ? 0 : STREAM_AFTER_MS);
  }

  upgraded(): void {
    this.isUpgraded = true;
    this.#owner.upgraded?.(this);
  }

  /** Closes the connection at once. Its user sees a failure, and passes that on to the client. */
  breakOff(why: string): void {
    this.socket.destroy(new Error(why));
  }

  /** Resets the connection, so that the endpoint sees a failure. No further events for its user. */
  reset(): void {
    this.user = undefined;
    resetSocket(this.socket);
  }

  /** @param why reported to the owner if the connection was never used. */
  destroy(why?: string | Error): void {
    this.#wantsSocket = false;
    this.user = undefined;
    this.socket.destroy(typeof why === "string" ? new Error(why) : why);
  }

  /** Limits one step of opening the connection. Returns a function that cancels the timeout. */
  startOpenTimeout(timeoutMs: number, problem: string): () => void {
    const { readCount, openedCount } = this.#owner;
    return startPeerTimeout(systemClock, timeoutMs, () => {
      // The endpoint may just be slow if it accepted the connection and has responded before. Requests that wait for
      // the connection have their own timeouts.
      const awaitsKnownProcess = !this.socket.connecting && Boolean(readCount);
      const hasMoved =
        this.#owner.readCount !== readCount || this.#owner.openedCount !== openedCount;
      this.timedOutWhileBusy = awaitsKnownProcess || hasMoved;
      this.destroy(new ConnectTimeoutError(`${problem} within ${timeoutMs} ms`));
    });
  }

  #connected(): void {
    this.#cancelTimeout();
    this.#wantsSocket = false;
    this.isConnected = true;
    this.#owner.connected(this);
  }

  #statusReceived(bytes: Buffer): boolean {
    const rest = readTunnelStatus(bytes);
    if (rest instanceof Error) {
      this.socket.destroy(rest);
      return true;
    }
    this.#connected();
    return rest.length === 0 || this.#received(rest);
  }

  #received(bytes: Buffer): boolean {
    if (!this.isConnected && hasTunnelStatus(this.socket)) return this.#statusReceived(bytes);
    // Unexpected bytes belong to no request.
    if (this.user === undefined) {
      this.socket.destroy();
      return true;
    }
    const owner = this.#owner;
    if (owner.readCount !== undefined) owner.readCount++;
    return this.user.received(bytes);
  }

  #ended(): void {
    this.isEnded = true;
    if (this.user === undefined) this.socket.destroy();
    else this.user.endpointEnded();
  }
}
