import type { InboundCaller } from "../../identity/mesh-identity.ts";
import type { Refusal } from "../http1-parser/refusal.ts";
import type { LazyTimer } from "../relay/lazy-timer.ts";
import type { ResponseSink } from "./response-relay.ts";

export interface Http1ExchangeClient extends ResponseSink {
  /** The peer's IP address; `""` on a unix socket. */
  readonly address: string;
  /** The scheme that the client used to connect to this proxy. */
  readonly scheme: "http" | "https";
  readonly caller?: InboundCaller | undefined;
  readonly timer: LazyTimer;
  /** How long a client may leave the end of a response unread. */
  idleTimeoutMs: number;
  readonly isGone: boolean;
  /** The time between the client's last bytes and its half-close. Unset if it has not half-closed. */
  readonly halfCloseDelayMs?: number | undefined;
  /** Whether the client has not yet read what was sent. */
  readonly isBlocked: boolean;
  refuse(refusal: Refusal, isLast: boolean, isHead: boolean): void;
  /** The exchange is complete, and the connection can be reused. */
  answered(): void;
  /** Resumes reading, and passes any unconsumed buffered bytes to the exchange. */
  readOn(): void;
  resume(): void;
  /** Closes the sending side. The client can still send. */
  end(): void;
  /**
   * Closes the connection after all written bytes are sent.
   * @param isSending the client may send more. Default: `true`.
   */
  close(isSending?: boolean): void;
  /**
   * Closes the connection at once; written bytes may be lost.
   * @param isUndelimited the response ends with the connection, so the client must see a failure instead.
   */
  cut(isUndelimited?: boolean): void;
}
