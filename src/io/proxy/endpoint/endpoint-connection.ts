import type { Socket } from "node:net";
import { peerTimeout } from "../../../core/resilience/peer-timeout.ts";
import type { AttemptTarget } from "../../../ports/exchange.ts";
import { closeIfInReserve } from "../../open-files.ts";
import { systemClock } from "../../system-clock.ts";
import type { MuxStream } from "../mux/mux-stream.ts";
import { hasTunnelStatus, readTunnelStatus } from "../tcp/tunnel-status.ts";
import { openEndpointSocket, type PoolTls } from "./endpoint-socket.ts";
import { resetSocket } from "./reset-socket.ts";
import { isFull, writeLent } from "./socket-writer.ts";
import { isPortConflict, SourcePorts } from "./source-ports.ts";
import { WriteBatch } from "./write-batch.ts";

/** Receives the events of an endpoint's connection while it uses the connection. */
export interface ConnectionUser {
  /** @param bytes are overwritten after the call: copy what you keep. @returns `false` to pause until `resume`. */
  received(bytes: Buffer): boolean;
  /** The endpoint will send nothing more. */
  endpointEnded(): void;
  /** All written bytes were sent, and more can be written. */
  drained(): void;
  /** The connection is closed. @param error `undefined` for an orderly close. */
  closed(error: Error | undefined): void;
}

/** The endpoint has not started to process the request. */
export class NotBegun extends Error {
  readonly end: "refused" | "too-large";

  constructor(message: string, end: NotBegun["end"]) {
    super(message);
    this.end = end;
  }
}

/** A connection that carries HTTP/1.1 requests to an endpoint, one at a time. */
export interface RequestCarrier {
  user: ConnectionUser | undefined;
  /** Number of finished requests. */
  readonly answeredCount: number;
  /** @param body is borrowed: copy what you keep. @returns `false` when the user should wait for `drained`. */
  write(head: string, body: Buffer): boolean;
  /** Closes the sending side. The endpoint can still respond. */
  end(): void;
  resume(): void;
  /** A response timed out, so the endpoint's machine may be gone. */
  doubt(): void;
  /** The endpoint switched to another protocol, so the connection belongs to one client until it closes. */
  upgraded?(): void;
  /** A response without a length has begun, which may be a stream that lasts for hours. */
  streamBegan?(isEventStream: boolean): void;
  /** Closes the connection at once, without further events for its user. */
  destroy(): void;
}

/** The pool that a connection belongs to. */
export interface ConnectionOwner {
  /** A pool lets its connections count their reads here, which shows whether the endpoint is alive. */
  readCount?: number;
  /** A pool's count of opened connections. While it grows, a connect that times out has met a full accept queue. */
  readonly openedCount?: number;
  connected(connection: EndpointConnection): void;
  upgraded?(connection: EndpointConnection): void;
  closed(connection: EndpointConnection, error: Error | undefined): void;
}

/** A handshake costs both sides a millisecond or two, and many may wait for one CPU. */
const HANDSHAKE_FACTOR = 4;

/** Other responses without a length count as streams only after this time, so that the pool limit still protects a slow server. */
const STREAM_AFTER_MS = 5_000;

const BATCH = new WriteBatch();

/** Ports belong to the machine, so all pools share them. */
const SOURCE_PORTS = new SourcePorts();

const NOTHING = Buffer.alloc(0);

/** How a connection is opened. */
interface ConnectionWay {
  /** Needed for targets with TLS. */
  readonly tls?: PoolTls | undefined;
  /** It carries one client's TCP connection. */
  readonly isTunnel?: boolean;
  /** Of a shared connection, in place of a socket. */
  readonly stream?: MuxStream | undefined;
}

function readFrom(stream: MuxStream, received: (bytes: Buffer) => boolean): Socket {
  stream.onBytes = received;
  return stream.on(
    "data",
    (bytes: Buffer) => received(bytes) || stream.pause(),
  ) as unknown as Socket;
}

/** A connection to one process of an endpoint, for any protocol. */
export class EndpointConnection implements RequestCarrier {
  user: ConnectionUser | undefined;
  answeredCount = 0;
  /** Number of the pool's sweeps since the connection became idle. */
  idleSweeps = 0;
  /** Sweeps after which it is closed, before the endpoint closes it. */
  maxIdleSweeps = 0;
  isConnected = false;
  /** Whether opening this connection timed out although the endpoint has accepted or responded on other connections. */
  timedOutWhileBusy = false;
  /** Whether the endpoint closed the connection. */
  isEnded = false;
  /** Whether it carries another protocol than HTTP now, such as a WebSocket. */
  isUpgraded = false;
  /** From when its current response counts as a stream, as `performance.now()` gives it. */
  streamSinceMs: number | undefined;
  /** For protocols that write frames directly. */
  socket: Socket & { readonly isDeaf?: boolean };
  /** Returns the connection's permit under a limit that several processes share. It is called at the close. */
  releasePermit: (() => void) | undefined;
  readonly #owner: ConnectionOwner;
  #cancelTimeout: () => void = () => undefined;
  #error: Error | undefined;
  /** True until the connection has opened, or its owner has given it up. */
  #wantsSocket = true;
  /** A shared connection already gathers the writes of a turn. */
  readonly #isShared: boolean;
  /** Waits in the batch, and must precede anything else that is sent. */
  #deferredHead = "";

  constructor(
    target: AttemptTarget,
    connectTimeoutMs: number,
    owner: ConnectionOwner,
    way: ConnectionWay = {},
  ) {
    this.#owner = owner;
    this.#isShared = way.stream !== undefined;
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
    const { tls, isTunnel = false, stream } = way;
    const received = (bytes: Buffer): boolean => this.#received(bytes);
    this.socket = stream
      ? readFrom(stream, received)
      : openEndpointSocket(target, { tls, isTunnel, localPort, received });
    if (target.sourceAddress !== undefined) SOURCE_PORTS.follow(target.sourceAddress, this.socket);
    // A stream is accepted by the other agent, and not by its kernel.
    this.#cancelTimeout = this.startOpenTimeout(
      connectTimeoutMs * (stream ? HANDSHAKE_FACTOR : 1),
      "no connection",
    );
    this.socket.on("connect", () => {
      this.#cancelTimeout();
      if (closeIfInReserve(this.socket, "dialled")) return;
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

  /** Whether it can carry a request, as far as this side knows. */
  get isUsable(): boolean {
    const { destroyed, readableEnded, isDeaf } = this.socket;
    return !destroyed && !readableEnded && !isDeaf;
  }

  write(head: string, body: Buffer): boolean {
    // The endpoint may still send a response.
    if (this.socket.isDeaf) return true;
    this.flush();
    // A body is borrowed, so it cannot wait.
    if (body.length > 0 || this.#isShared) writeLent(this.socket, head, body);
    else {
      this.#deferredHead = head;
      BATCH.add(this);
    }
    return !isFull(this.socket);
  }

  flush(): void {
    const head = this.#deferredHead;
    if (head === "") return;
    this.#deferredHead = "";
    if (!this.socket.destroyed) writeLent(this.socket, head, NOTHING);
  }

  end(): void {
    this.flush();
    this.socket.end();
  }

  resume(): void {
    this.socket.resume();
  }

  /** Nothing to do: no other request uses the connection, and it is closed after the timeout. */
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
  destroy(why?: string): void {
    this.flush();
    this.#wantsSocket = false;
    this.user = undefined;
    this.socket.destroy(why === undefined ? undefined : new Error(why));
  }

  /** Limits one step of opening the connection. Returns a function that cancels the timeout. */
  startOpenTimeout(timeoutMs: number, problem: string): () => void {
    const { readCount, openedCount } = this.#owner;
    return peerTimeout(systemClock, timeoutMs, () => {
      // The machine has accepted the connection, so a process that responded earlier may only be slow. Waiting requests keep their own timeouts.
      const awaitsKnownProcess = !this.socket.connecting && Boolean(readCount);
      const hasMoved =
        this.#owner.readCount !== readCount || this.#owner.openedCount !== openedCount;
      this.timedOutWhileBusy = awaitsKnownProcess || hasMoved;
      this.destroy(`${problem} within ${timeoutMs} ms`);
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
