import { errorCodeAndMessage } from "./error-text.ts";

/** A connection or its handshake did not complete in time. */
export class ConnectTimeoutError extends Error {}

/** Whether a connect error means silence, as from a full listen backlog or a dead machine, rather than a refusal. */
export function isConnectTimeout(error: unknown): boolean {
  if (error instanceof ConnectTimeoutError) return true;
  // A busy server may listen on only one address of its name, while the other addresses refuse.
  if (error instanceof AggregateError) return error.errors.some(isConnectTimeout);
  const { code } = errorCodeAndMessage(error);
  return code === "ETIMEDOUT" || code === "UND_ERR_CONNECT_TIMEOUT";
}
