import type { Socket } from "node:net";
import { admitConnection } from "../../shared/listener/admission.ts";
import { enableKeepAlive } from "../connections/keep-alive.ts";
import { readBorrowedBytes } from "../connections/socket-reader.ts";
import type { ClientConnectionRelay, RelayContext } from "../relay/relay-context.ts";
import { GO_AWAY_FRAME, MAX_STREAMS, OPEN_FRAME, RESET_FRAME } from "./frames.ts";
import { MuxConnection } from "./mux-connection.ts";
import { MuxStream } from "./mux-stream.ts";

/**
 * The stream limit for a caller without a valid certificate, which only needs to receive its rejection. Each stream can
 * buffer a full window.
 */
const MAX_UNVERIFIED_STREAMS = 8;

export interface MuxServerOptions {
  readonly isVerified: boolean;
  /** Serves a stream as if it were a new connection. */
  readonly accept: (stream: Socket) => void;
  readonly drain: (stream: Socket) => void;
}

export class MuxServer extends MuxConnection implements ClientConnectionRelay {
  readonly #context: RelayContext;
  readonly #options: MuxServerOptions;
  #isDraining = false;
  #idleMs = 0;

  constructor(context: RelayContext, socket: Socket, options: MuxServerOptions) {
    super(socket);
    this.#context = context;
    this.#options = options;
    if (!options.isVerified) this.spareBytes = 0;
    enableKeepAlive(socket);
    readBorrowedBytes(socket, (bytes) => this.read(bytes));
    socket.on("drain", () => this.drained());
    socket.on("end", () => socket.destroy());
    socket.on("close", () => this.closed(undefined));
    if (context.isStopping) this.drain();
  }

  waited(elapsedMs: number): void {
    this.#idleMs = this.streams.size === 0 ? this.#idleMs + elapsedMs : 0;
    if (this.#idleMs > this.#context.maxIdleMs) this.socket.destroy();
  }

  drain(): void {
    if (!this.#isDraining) this.signal(GO_AWAY_FRAME, 0);
    this.#isDraining = true;
    for (const stream of this.streams.values()) this.#options.drain(asSocket(stream));
    this.#closeIfStopped();
  }

  override forget(stream: MuxStream): void {
    super.forget(stream);
    this.#closeIfStopped();
  }

  protected control(type: number, id: number): boolean {
    if (type !== OPEN_FRAME || this.streams.has(id)) return false;
    if (this.streams.size >= (this.#options.isVerified ? MAX_STREAMS : MAX_UNVERIFIED_STREAMS)) {
      this.signal(RESET_FRAME, id);
      return true;
    }
    const stream = new MuxStream(id, this).on("error", () => undefined);
    this.streams.set(id, stream);
    // Confirm the stream before queueing it, as the kernel does for TCP, so that the caller does not mistake the wait
    // for a dead machine.
    this.signal(OPEN_FRAME, id);
    admitConnection(this.#context.admission.connections, asSocket(stream), () => {
      this.#options.accept(asSocket(stream));
      if (this.#isDraining) this.#options.drain(asSocket(stream));
    });
    return true;
  }

  #closeIfStopped(): void {
    if (!this.#context.isStopping || this.streams.size > 0) return;
    this.output.flush();
    // Do not destroy the socket: a frame still in flight would trigger a reset, which discards the last responses.
    this.socket.end();
  }
}

function asSocket(stream: MuxStream): Socket {
  return stream as unknown as Socket;
}
