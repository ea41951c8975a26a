import type { Socket } from "node:net";
import { isDisconnected } from "../../shared/listener/lost-connection.ts";
import { errorText } from "../../shared/network/error-text.ts";
import { endsTlsSession } from "../../telemetry/core/connection-meter.ts";
import type { ConnectionUser, EndpointConnection } from "../connections/endpoint-connection.ts";
import { enableKeepAlive } from "../connections/keep-alive.ts";
import { resetSocket } from "../connections/reset-socket.ts";
import { readTunnelBytes } from "../connections/socket-reader.ts";
import { mustAwaitDrain, writeBorrowedBytes } from "../connections/socket-writer.ts";
import type { AttemptEndReason } from "../core/outcome.ts";
import { TcpMeter } from "./tcp-meter.ts";

/** How long an endpoint has to read the remaining data after the client has closed gracefully. */
const MAX_FINAL_READ_MS = 30_000;

/** The idle timeout for a client that still has unread data after the endpoint has closed the connection. */
const MAX_UNREAD_MS = 300_000;

/** How often a half-closed connection is checked for an endpoint that has closed it completely. */
const HALF_CLOSED_CHECK_MS = 2_000;

export type RelayEnd = Extract<AttemptEndReason, "responded" | "truncated" | "client-gone">;

/** Copies bytes in both directions, each until its sender closes it. A failure of one side is passed to the other. */
export class ByteRelay implements ConnectionUser {
  readonly meter = new TcpMeter();
  readonly #client: Socket;
  readonly #connection: EndpointConnection;
  readonly #ended: (end: RelayEnd, detail: string) => void;
  #isOver = false;
  #hasClientEndedTls = false;
  #halfClosedCheck: NodeJS.Timeout | undefined;

  /** @param ended is called once, when no more bytes can reach the endpoint. */
  constructor(
    client: Socket,
    connection: EndpointConnection,
    ended: (end: RelayEnd, detail: string) => void,
  ) {
    this.#client = client;
    this.#connection = connection;
    this.#ended = ended;
    connection.user = this;
    // Database connections may be silent for hours, so there is no idle timeout.
    enableKeepAlive(client);
    readTunnelBytes(client, (bytes) => {
      this.meter.sent(bytes);
      this.#hasClientEndedTls = endsTlsSession(bytes);
      return connection.write("", bytes);
    });
    if (client.readableEnded) this.#clientEnded();
    else client.on("end", () => this.#clientEnded());
    client.on("drain", () => connection.resume());
    client.on("close", (hasFailed) => this.#clientClosed(hasFailed));
    client.resume();
  }

  received(bytes: Buffer): boolean {
    this.meter.received(bytes);
    // A TLS client that has closed its sending side receives nothing more.
    if (!this.#client.writable) return true;
    writeBorrowedBytes(this.#client, "", bytes);
    return !mustAwaitDrain(this.#client);
  }

  drained(): void {
    this.#client.resume();
  }

  endpointEnded(): void {
    this.meter.closing("instance");
    this.#client.end();
    // Poll for a full close. A client's idle pool keeps its half-closed socket, which would block drains and use up the
    // connection limit.
    this.#halfClosedCheck ??= setInterval(() => {
      if (!isDisconnected(this.#connection.socket)) return;
      this.#connection.destroy();
      this.closed(undefined);
      this.#client.destroySoon();
    }, HALF_CLOSED_CHECK_MS).unref();
  }

  closed(error: Error | undefined): void {
    // PostgreSQL exits without reading the client's last TLS record, so its kernel resets a session that has succeeded.
    const isFinished = this.#hasClientEndedTls && this.meter.isAnswered;
    if (isFinished) this.meter.closing("client");
    this.meter.closing(error === undefined ? "instance" : "reset");
    if (error === undefined) {
      this.#client.setTimeout(MAX_UNREAD_MS, () => this.#client.destroy());
      this.#end("responded", "");
      return;
    }
    if (isFinished) this.#end("responded", "");
    else this.#end("truncated", errorText(error));
    resetSocket(this.#client);
  }

  #clientEnded(): void {
    this.meter.closing("client");
    this.#connection.end();
  }

  #clientClosed(hasFailed: boolean): void {
    if (this.#isOver) return;
    const { readableEnded, writableFinished } = this.#client;
    if (hasFailed || !readableEnded || !writableFinished) {
      this.#connection.reset();
      // A client that closes right after its last bytes, without awaiting a reply, has not failed.
      if (readableEnded) this.#end("responded", "");
      else this.#end("client-gone", "the client cut the connection");
      return;
    }
    // Both directions have closed gracefully, but the endpoint may still have to read the last bytes.
    setTimeout(() => {
      if (!this.#isOver) this.#connection.reset();
      this.#end("responded", "");
    }, MAX_FINAL_READ_MS).unref();
  }

  #end(end: RelayEnd, detail: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    clearInterval(this.#halfClosedCheck);
    this.#ended(end, detail);
  }
}
