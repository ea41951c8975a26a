/** The caller's view of a connection's certificates. Times are milliseconds since 1970. */
export interface RenewalState {
  /** The time of the handshake, or of the last attempt to renew the connection. */
  readonly triedAtMs: number;
  /** The earlier expiry time of the connection's two certificates. */
  readonly expiresAtMs: number;
  /** The number of consecutive renewal attempts that the peer has not confirmed. */
  readonly failures: number;
  /** The caller has a certificate that the peer has not seen on this connection. */
  readonly isOwnRenewed: boolean;
  /** The peer's certificate is no longer accepted, so the connection is about to be closed. */
  readonly isPeerDistrusted: boolean;
}

const SHORTEST_MS = 500;

/**
 * Returns when the client side should renew a connection. A new client certificate is presented immediately, because
 * the previous root CA may be removed next. The client is not told when the server gets a new certificate, so the
 * client also renews whenever half of the remaining validity has passed.
 */
export function renewalDueAtMs(state: RenewalState): number {
  const { triedAtMs, expiresAtMs, failures, isOwnRenewed, isPeerDistrusted } = state;
  const halfMs = isPeerDistrusted ? 0 : (expiresAtMs - triedAtMs) / 2;
  const waitMs = isOwnRenewed ? Math.min(halfMs, SHORTEST_MS * 2 ** failures) : halfMs;
  return triedAtMs + Math.max(SHORTEST_MS, waitMs);
}
