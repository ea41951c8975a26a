import { MeshError, type MeshErrorDetail } from "./mesh-error.ts";

/**
 * A specific cause of an error, for code that needs more than the error's code. Servers send it as the
 * `condition` entry of `ErrorInfo.metadata`, so the values are part of the protocol.
 */
export type ErrorCondition =
  /** A join would replace an identity with a different one. */
  | "TOKEN_FOR_ANOTHER_IDENTITY"
  | "HOLDER_REVOKED"
  /** The cluster has withdrawn the root that issued the certificate. */
  | "ROOT_WITHDRAWN"
  /** The certificate expired so long ago that its holder must join again. */
  | "EXPIRED_BEYOND_RENEWAL"
  /** The server's certificate has expired, or has an issuer that the client does not trust. */
  | "SERVER_DISTRUSTED"
  /** The TLS handshake failed because the client's certificate was missing or invalid. */
  | "CLIENT_CERTIFICATE_REJECTED"
  /** The settings are invalid. The error message lists each invalid setting on an indented line. */
  | "INVALID_SETTINGS";

export function errorDetailFor(condition: ErrorCondition | undefined): MeshErrorDetail {
  return condition === undefined ? {} : { info: { condition } };
}

export function hasErrorCondition(
  error: unknown,
  ...conditions: readonly ErrorCondition[]
): boolean {
  if (!(error instanceof MeshError)) return false;
  const condition = error.detail.info?.["condition"];
  return conditions.some((one) => one === condition);
}
