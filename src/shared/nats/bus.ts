/**
 * The message bus between replicas. Delivery is at most once: messages of one sender arrive in order or
 * not at all, and nothing is stored for disconnected receivers. Protocols that need more number their
 * messages, detect gaps and ask again.
 */
export interface Bus {
  readonly state: BusState;

  /**
   * Sends `payload` to all other subscribers, never to this bus itself. Without a connection the
   * message is dropped. `true` means that it was written to the connection, not that it was received:
   * a dead connection may go unnoticed for seconds.
   *
   * @param subject tokens of `A-Z a-z 0-9 _ -`, separated by dots
   * @param payload must not change afterwards
   * @returns false when nothing was sent: not connected, too large, not permitted, or the server
   * is too slow. Counted in `state.droppedCount`
   */
  publish(subject: string, payload: Uint8Array): boolean;

  /**
   * Subscribes until closed, across reconnects. `listener` runs synchronously while the connection is read, and the
   * server disconnects slow readers. So `listener` should only queue the message in a bounded queue, with a copy of the
   * payload. Errors that `listener` throws are caught, counted and logged.
   * @param pattern a subject in which `*` matches one token, and a final `>` matches one or more tokens
   */
  subscribe(pattern: string, listener: (message: BusMessage) => void): BusSubscription;

  /**
   * Sends a request to the subscribers of `subject` and resolves with the first reply.
   * @throws BusRequestError with the reason; `no-responders` and `disconnected` are reported at once
   */
  request(subject: string, payload: Uint8Array, timeoutMs: number): Promise<Uint8Array>;

  /** Errors that `listener` throws are caught and counted. @returns a function that unsubscribes */
  onState(listener: (change: BusStateChange) => void): () => void;

  /** Flushes pending messages and disconnects, within three seconds. No listener is called afterwards. */
  close(): Promise<void>;
}

/** One message. The payload is valid only during the listener's call; `reply` may be called later. */
export interface BusMessage {
  readonly subject: string;
  /** A view of a larger buffer: copy what must be kept. */
  readonly payload: Uint8Array;
  /** Replies to a request. @returns false if nothing was sent (counted as in `publish`), or this is not a request */
  reply(payload: Uint8Array): boolean;
}

export interface BusSubscription {
  /** Unsubscribes; the listener is not called again. */
  close(): void;
}

/**
 * `connected`: the server has all subscriptions. Earlier messages may be lost, so replicas must compare
 * their state again. Also sent after a seamless move to another server. `disconnected`: no messages can be
 * sent or received. `problem`: a problem that does not change the connection.
 */
export type BusStateChange =
  | { readonly kind: "connected"; readonly server: string }
  | { readonly kind: "disconnected"; readonly problem: BusProblem }
  | { readonly kind: "problem"; readonly problem: BusProblem };

/**
 * `unreachable`: the server does not answer, or the connection broke. `tls`: a certificate is invalid, or only one side
 * uses TLS. `auth`: the server rejects the credentials. `permission`: the server forbids a subject. `overload`: one
 * side cannot keep up. `protocol`: the server is not NATS, or is too old.
 */
export type BusProblemKind =
  "unreachable" | "tls" | "auth" | "permission" | "overload" | "protocol";

/** A problem with the NATS connection. It never contains a secret. */
export interface BusProblem {
  readonly kind: BusProblemKind;
  /** What happened, why, and what an operator should do. */
  readonly message: string;
}

export interface DeniedSubject {
  readonly operation: "publish" | "subscribe";
  readonly subject: string;
  /** The configuration change that would permit the subject. */
  readonly fix: string;
}

export interface BusState {
  readonly isConnected: boolean;
  /** URL of the current or last server, without secrets; `""` before the first connection. */
  readonly server: string;
  /** The name that the NATS server reports for itself. */
  readonly serverName: string;
  /** The NATS server's version, such as `2.15.3`; `""` before the first connection. */
  readonly serverVersion: string;
  /** Monotonic time of the last connect or disconnect, or of the start. */
  readonly sinceMs: number;
  /** The NATS server's message size limit; 0 before the first connection. */
  readonly maxPayloadBytes: number;
  /** The duration of the last round trip to the server; `undefined` before the first one and while disconnected. */
  readonly rttMs: number | undefined;
  readonly reconnectCount: number;
  /** Publishes, requests and replies that were not sent. */
  readonly droppedCount: number;
  readonly listenerErrorCount: number;
  /** The latest problem, kept after it is solved; `undefined` when there was none. */
  readonly lastProblem: BusProblem | undefined;
  /** Subjects forbidden on the current connection. */
  readonly denied: readonly DeniedSubject[];
}
