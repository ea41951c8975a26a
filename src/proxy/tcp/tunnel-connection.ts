import type { Socket } from "node:net";
import { resetSocket } from "../connections/reset-socket.ts";
import { addDateIfPublic, encodeHttp1Refusal, type Refusal } from "../http1-parser/refusal.ts";
import type { ClientConnectionRelay, RelayContext } from "../relay/relay-context.ts";
import { detectClientProtocol } from "./detect-protocol.ts";
import { TcpExchange } from "./tcp-exchange.ts";

const ESTABLISHED = "HTTP/1.1 200 Connection established\r\n\r\n";

/**
 * How long to wait for the rest of a possible HTTP request line before treating the connection as raw TCP.
 * Per-connection balancing works for every protocol, so a slow HTTP client is still served.
 */
const PROTOCOL_DETECTION_TIMEOUT_MS = 1_000;

/** How long a client that has sent nothing waits for the service's first instance before it is rejected. */
const FIRST_INSTANCE_TIMEOUT_MS = 3_000;

/** How long a refused client may take to read its response and close the connection. */
const MAX_LINGER_MS = 5_000;

const NOTHING = Buffer.alloc(0);

export interface TunnelOptions {
  readonly host: string;
  /** Hands the connection over to the HTTP relay, as if it had just been accepted. */
  readonly speakHttp: () => void;
  /** Receives the reason for a rejection. Set only at an upstream port, whose clients cannot be sent an HTTP error. */
  readonly refused?: ((why: string) => void) | undefined;
}

/**
 * Holds a client connection, after a CONNECT or at an upstream port, until its protocol is detected. HTTP is then
 * balanced per request, and other protocols per connection.
 */
export class TunnelConnection implements ClientConnectionRelay {
  readonly #context: RelayContext;
  readonly #socket: Socket;
  readonly #tunnel: TunnelOptions;
  /** `listening` while waiting for the client's first bytes; `passive` while another object uses the connection. */
  #phase: "passive" | "listening" | "refused" = "passive";
  #heard: Buffer = NOTHING;
  #waitedMs = 0;

  /** @param bytes received after the head of the CONNECT. */
  constructor(
    context: RelayContext,
    socket: Socket,
    tunnel: TunnelOptions,
    bytes: Buffer = NOTHING,
  ) {
    this.#context = context;
    this.#socket = socket;
    this.#tunnel = tunnel;
    socket.pause();
    if (bytes.length > 0) socket.unshift(bytes);
    context.handler.protocolOf(tunnel.host).then(
      (protocol) => {
        // A TCP server may send first, so connect immediately. The exchange rejects unknown hosts.
        if (protocol === undefined || protocol === "tcp") this.#connect(false);
        else this.#listen();
      },
      () => this.#connect(false),
    );
  }

  waited(elapsedMs: number): void {
    if (this.#phase === "passive") return;
    this.#waitedMs += elapsedMs;
    const isUnclear = this.#phase === "listening" && this.#heard.length > 0;
    if (isUnclear && this.#waitedMs >= PROTOCOL_DETECTION_TIMEOUT_MS) this.#passOn("other");
    if (this.#isSilent) this.#askAgain();
    const maxMs = this.#phase === "refused" ? MAX_LINGER_MS : this.#context.maxIdleMs;
    if (!isUnclear && this.#waitedMs > maxMs) this.#socket.destroy();
  }

  /** Nothing to do: open connections continue, and idle ones reach their timeout. */
  drain(): void {}

  get #isSilent(): boolean {
    return this.#phase === "listening" && this.#heard.length === 0;
  }

  /**
   * Looks up the service's protocol again. It is unknown until an instance exists, and a TCP client may be waiting for
   * a greeting.
   */
  #askAgain(): void {
    const fallback = this.#waitedMs < FIRST_INSTANCE_TIMEOUT_MS ? "http1" : "tcp";
    this.#context.handler.protocolOf(this.#tunnel.host, fallback).then(
      (protocol) => protocol === "tcp" && this.#isSilent && this.#passOn("other"),
      () => undefined,
    );
  }

  #listen(): void {
    const socket = this.#socket;
    if (socket.destroyed) return;
    this.#phase = "listening";
    if (this.#tunnel.refused === undefined) socket.write(ESTABLISHED);
    socket.on("data", this.#received);
    socket.on("end", this.#ended);
    socket.resume();
  }

  readonly #received = (bytes: Buffer): void => {
    if (this.#heard.length === 0) this.#waitedMs = 0;
    this.#heard = Buffer.concat([this.#heard, bytes]);
    const words = detectClientProtocol(this.#heard);
    if (words !== "unclear") this.#passOn(words);
  };

  /** The client has closed its sending side, and may still wait for a response. */
  readonly #ended = (): void => {
    if (this.#heard.length === 0) this.#socket.end();
    else this.#passOn("other");
  };

  #passOn(words: "http" | "other"): void {
    const socket = this.#socket;
    this.#phase = "passive";
    socket.off("data", this.#received);
    socket.off("end", this.#ended);
    socket.pause();
    if (words === "other") {
      this.#connect(true);
      return;
    }
    socket.unshift(this.#heard);
    this.#tunnel.speakHttp();
    socket.resume();
  }

  /** @param wasTold whether the client already got its 200 response, and would take an error for the service's data */
  #connect(wasTold: boolean): void {
    const { handler, pools } = this.#context;
    const { host, refused } = this.#tunnel;
    const isEstablished = wasTold || refused !== undefined;
    const socket = this.#socket;
    const client = {
      socket,
      address: socket.remoteAddress ?? "",
      preamble: this.#heard,
      isPreambleFromClient: true,
      status: refused === undefined ? 200 : 0,
      connected: () => void (isEstablished || socket.write(ESTABLISHED)),
      refuse: (refusal: Refusal) => {
        refused?.(refusal.message);
        if (isEstablished) resetSocket(socket);
        else this.#refuse(refusal);
      },
    };
    handler.handle(new TcpExchange(host, client, pools));
  }

  #refuse(refusal: Refusal): void {
    this.#phase = "refused";
    const dated = addDateIfPublic(refusal, this.#context.trusts !== undefined);
    this.#socket.end(encodeHttp1Refusal(dated, "connection: close\r\n\r\n", false));
    // Bytes that stay unread would reset the connection, and the client would lose this response.
    this.#socket.resume();
  }
}
