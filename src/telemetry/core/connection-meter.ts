import type { CloseReason } from "./connection-counts.ts";

/** A close within this time counts as immediate. Servers' idle timeouts are longer. */
const IMMEDIATE_MS = 1_000;

/** Unprompted server data above this size is a reply, not a greeting. SMTP, MySQL and NATS greetings are shorter. */
const MAX_GREETING_BYTES = 4_096;

/** The first byte of a WebSocket Close frame. Source: RFC 6455, 5.5.1. */
const CLOSE_FRAME = 0x88;

/** The frame header and the masking key of a client's control frame. */
const CLIENT_HEADER_BYTES = 6;

/** The close codes from Internal Error to Bad Gateway, with which a server reports its own failure. */
const SERVER_ERRORS = { first: 1011, last: 1014 } as const;

/** The request code of PostgreSQL's CancelRequest, 80877102, which follows a length of four bytes. */
const CANCEL_REQUEST = { offset: 4, code: [0x04, 0xd2, 0x16, 0x2e] } as const;

/**
 * The record types and lengths of an encrypted close_notify: in TLS 1.3, and in TLS 1.2 with AES-GCM and with ChaCha20.
 * Source: RFC 8446, 5.2; RFC 5288, 3; RFC 7905, 2.
 */
const TLS_CLOSES = [
  { type: 0x17, length: 19 },
  { type: 0x15, length: 26 },
  { type: 0x15, length: 18 },
] as const;

/** Whether the bytes end with a record that looks like the end of a TLS session. */
export function endsTlsSession(bytes: Uint8Array): boolean {
  for (const { type, length } of TLS_CLOSES) {
    const at = bytes.length - length - 5;
    if (
      at >= 0 &&
      bytes[at] === type &&
      bytes[at + 1] === 3 &&
      bytes[at + 3] === 0 &&
      bytes[at + 4] === length
    )
      return true;
  }
  return false;
}

/** The event that began to close a connection. */
export type CloseEvent = Exclude<CloseReason, "dropped" | "unanswered">;

export interface MeteredConnection {
  readonly sentBytes: number;
  readonly receivedBytes: number;
  /** Whether the client has sent application data. */
  readonly isAsked: boolean;
  /**
   * Whether the instance has replied, or no reply is expected. A greeting counts as a reply only while the client has
   * sent nothing.
   */
  readonly isAnswered: boolean;
  /** Whether the instance has sent bytes before the client did. Default: `false`. */
  readonly wasGreeted?: boolean;
  /** Whether the instance's agent expected HTTP, and rejected the client's protocol. */
  readonly isProtocolMismatch?: boolean;
  readonly closeEvent: CloseEvent | undefined;
}

export class ConnectionMeter implements MeteredConnection {
  sentBytes = 0;
  receivedBytes = 0;
  isAsked = false;
  wasGreeted = false;
  closeEvent: CloseEvent | undefined;
  /** Called once, when the instance has sent more than a greeting. */
  onReply: (() => void) | undefined;
  #hasReplied = false;

  get isAnswered(): boolean {
    return this.#hasReplied || (this.wasGreeted && !this.isAsked);
  }

  sent(bytes: Uint8Array): void {
    if (this.sentBytes === 0 && isCancelRequest(bytes)) this.#hasReplied = true;
    this.sentBytes += bytes.length;
    this.isAsked ||= bytes.length > 0;
  }

  received(bytes: Uint8Array): void {
    this.receivedBytes += bytes.length;
    if (this.#hasReplied || bytes.length === 0) return;
    this.wasGreeted ||= !this.isAsked;
    this.#hasReplied = this.isAsked || this.receivedBytes > MAX_GREETING_BYTES;
    if (this.#hasReplied) this.onReply?.();
  }

  /** Only the first event counts, because the later events are its consequences. */
  closing(event: CloseEvent): void {
    this.closeEvent ??= event;
  }
}

/**
 * A WebSocket closes with Close frames, after which the server ends the TCP connection. To find the side that closed first
 * without parsing every frame, this meter looks only at the start of a read.
 */
export class WebSocketMeter extends ConnectionMeter {
  #hasInstanceClosed = false;
  #hasClientClosed = false;

  override sent(bytes: Uint8Array): void {
    const isClose =
      bytes[0] === CLOSE_FRAME && bytes.length === CLIENT_HEADER_BYTES + ((bytes[1] ?? 0) & 0x7f);
    this.#hasClientClosed = isClose && !this.#hasInstanceClosed;
    if (isClose) this.sentBytes += bytes.length;
    else super.sent(bytes);
  }

  override received(bytes: Uint8Array): void {
    this.#hasInstanceClosed = bytes[0] === CLOSE_FRAME;
    if (this.#hasInstanceClosed && this.#isRejection(bytes)) this.receivedBytes += bytes.length;
    else super.received(bytes);
  }

  override closing(event: CloseEvent): void {
    if (event !== "client" && event !== "instance") super.closing(event);
    else if (this.#hasClientClosed) super.closing("client");
    else super.closing(this.#hasInstanceClosed ? "instance" : event);
  }

  /**
   * Whether an instance's WebSocket Close frame signals a rejection or a server error. Any other Close frame may be the
   * reply to a client's Close frame that was not detected.
   */
  #isRejection(frame: Uint8Array): boolean {
    const code = ((frame[2] ?? 0) << 8) | (frame[3] ?? 0);
    return this.sentBytes === 0 || (code >= SERVER_ERRORS.first && code <= SERVER_ERRORS.last);
  }
}

/** A PostgreSQL client cancels a query on a new connection, which a healthy server closes without a reply. */
function isCancelRequest(bytes: Uint8Array): boolean {
  return CANCEL_REQUEST.code.every((byte, i) => bytes[CANCEL_REQUEST.offset + i] === byte);
}

export function closeReasonOf(connection: MeteredConnection, durationMs: number): CloseReason {
  const { isAsked, isAnswered, closeEvent = "client" } = connection;
  if (isAnswered || closeEvent === "idle" || closeEvent === "mesh") return closeEvent;
  if (closeEvent === "client") return isAsked ? "unanswered" : "client";
  return isAsked || durationMs < IMMEDIATE_MS ? "dropped" : closeEvent;
}
