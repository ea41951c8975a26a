import type { MeshError } from "../../src/shared/core/mesh-error.ts";
import { grpcCode } from "../../src/shared/grpc/status.ts";
import type { StreamEnd } from "../../src/shared/grpc/stream-end.ts";
import type { NetworkLinks } from "./links.ts";
import { SimPipe } from "./pipe.ts";
import type { SimProcess } from "./sim-process.ts";

/** The ping interval (10 s) plus the ping timeout (5 s). After that, both sides drop the connection. */
const KEEPALIVE_MS = 15_000;

/** A gRPC status code. */
const UNAVAILABLE = 14;

/** The server-side handlers of a stream. */
export interface ServerStreamHandlers {
  /** Called when the client has finished sending. */
  halfClosed(): void;
  writable(): void;
  /** Called once when the stream closes, whichever side closed it. */
  closed(): void;
}

export type StreamPurpose = "watch" | "attach";

export interface ClientStreamHandlers {
  ended(end: StreamEnd): void;
}

export interface SimListener {
  readonly process: SimProcess;
  readonly accept: (connection: SimStreamConnection) => ServerStreamHandlers | undefined;
}

/** The part of the simulated network that a connection uses. */
export interface ConnectionNetwork extends NetworkLinks {
  readonly listeners: ReadonlyMap<string, SimListener>;
  forget(connection: SimStreamConnection): void;
}

/** A simulated connection that carries one bidirectional stream. */
export class SimStreamConnection {
  readonly client: SimProcess;
  /** The name of the target replica. */
  readonly address: string;
  readonly purpose: StreamPurpose;
  readonly #network: ConnectionNetwork;
  readonly #up: SimPipe;
  readonly #down: SimPipe;
  #server: SimProcess | undefined;
  #serverEnd: ServerStreamHandlers | undefined;
  #clientEnd: ClientStreamHandlers | undefined;
  #isOver = false;
  #lastOkMs: number;

  constructor(
    network: ConnectionNetwork,
    client: SimProcess,
    address: string,
    purpose: StreamPurpose,
  ) {
    this.client = client;
    this.address = address;
    this.purpose = purpose;
    this.#network = network;
    this.#lastOkMs = network.timeline.nowMs;
    this.#up = new SimPipe(
      network,
      client.name,
      address,
      () => this.#server,
      () => undefined,
    );
    this.#down = new SimPipe(
      network,
      address,
      client.name,
      () => client,
      () => this.#server?.run(() => this.#serverEnd?.writable()),
    );
    // The first packet looks up the listener. The OS responds even if the listening process is frozen.
    this.#up.open(() => this.#accept());
  }

  /** Sets the client-side handler that is notified when the stream ends. */
  listen(clientEnd: ClientStreamHandlers): void {
    this.#clientEnd = clientEnd;
  }

  isOf(name: string): boolean {
    return this.client.name === name || this.address === name;
  }

  /** Sends a message to the server. */
  send(task: (end: ServerStreamHandlers) => void): void {
    this.#up.send(() => {
      if (this.#serverEnd !== undefined) task(this.#serverEnd);
    });
  }

  /** Sends a message to the client. @returns false on back-pressure. */
  answer(task: () => void): boolean {
    return this.#down.send(() => {
      if (this.#clientEnd !== undefined) task();
    });
  }

  /** Closes the client side. Messages that the client has sent still arrive, but it receives no more. */
  closeClient(): void {
    if (this.#clientEnd === undefined) return;
    this.#clientEnd = undefined;
    this.#up.send(() => this.#closeServer());
  }

  /** Ends the stream from the server side, after the messages already sent. */
  endServer(error?: MeshError): void {
    if (this.#serverEnd === undefined) return;
    this.#down.send(() => this.#endClient(endOf(error)));
    this.#closeServer();
  }

  /** Drops the messages in flight, and notifies both sides that the connection is lost. */
  break(message: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#up.clear();
    this.#down.clear();
    this.#network.forget(this);
    this.client.run(() => this.#endClient(lost(message)));
    this.#server?.run(() => this.#closeServer());
  }

  sideDied(process: SimProcess): void {
    const isServer = process === this.#server;
    if (!isServer && process !== this.client) return;
    const { name } = process;
    const other = isServer ? this.client.name : this.address;
    // If the link is cut, the reset is lost and the peer detects the failure by a ping timeout.
    if (!this.#network.link(name, other).isCut) this.break("reset by peer");
  }

  wake(): void {
    this.#up.wake();
    this.#down.wake();
  }

  ping(): void {
    const { name } = this.client;
    const isCut =
      this.#network.link(name, this.address).isCut || this.#network.link(this.address, name).isCut;
    const isAnswered =
      !isCut && this.client.isRunning && (this.#server === undefined || this.#server.isRunning);
    const { nowMs } = this.#network.timeline;
    if (isAnswered) this.#lastOkMs = nowMs;
    else if (nowMs - this.#lastOkMs >= KEEPALIVE_MS) this.break("ping timeout");
  }

  #accept(): void {
    const listener = this.#network.listeners.get(this.address);
    if (!listener?.process.isAlive) {
      this.break("connection refused");
      return;
    }
    this.#server = listener.process;
    listener.process.run(() => {
      this.#serverEnd = listener.accept(this);
    });
  }

  #endClient(end: StreamEnd): void {
    const clientEnd = this.#clientEnd;
    this.#clientEnd = undefined;
    clientEnd?.ended(end);
  }

  /** Notifies the server asynchronously, so that `closed` never runs inside one of the server's own calls. */
  #closeServer(): void {
    const end = this.#serverEnd;
    this.#serverEnd = undefined;
    if (end !== undefined) queueMicrotask(() => end.closed());
  }
}

function lost(message: string): StreamEnd {
  return { code: UNAVAILABLE, reason: "", message, retryAfterMs: undefined };
}

function endOf(error: MeshError | undefined): StreamEnd {
  if (error === undefined) return { code: 0, reason: "", message: "", retryAfterMs: undefined };
  const { code, message, detail } = error;
  return { code: grpcCode(code), reason: code, message, retryAfterMs: detail.retryAfterMs };
}
