import { ErrorCode } from "nats";
import { MeshError } from "../core/mesh-error.ts";
import type { BusProblem, BusProblemKind } from "./bus.ts";
import { NatsSecretError } from "./nats-authenticator.ts";
import { NotNatsError } from "./nats-greeting.ts";
import { TimedOutError } from "./within-time.ts";

const UNKNOWN_CA: readonly [BusProblemKind, string] = [
  "tls",
  "the CA of the server's certificate is unknown: configure it",
];

const MEANINGS: Readonly<Record<string, readonly [BusProblemKind, string]>> = {
  [ErrorCode.AuthorizationViolation]: [
    "auth",
    "the server refused the login: check user, password, token, nkey or creds file against its configuration",
  ],
  [ErrorCode.BadAuthentication]: ["auth", "the server requires credentials: configure some"],
  [ErrorCode.AuthenticationTimeout]: ["auth", "the server received no credentials in time"],
  [ErrorCode.AuthenticationExpired]: ["auth", "the credentials have expired: renew the creds file"],
  [ErrorCode.AccountExpired]: ["auth", "the NATS account has expired: renew it"],
  [ErrorCode.BadCreds]: ["auth", "the creds file cannot be used"],
  [ErrorCode.ServerOptionNotAvailable]: [
    "tls",
    "TLS is configured here, but the server offers none: write nats:// without certificates, or give the server a tls block",
  ],
  CERT_HAS_EXPIRED: ["tls", "the server's certificate has expired: renew it"],
  CERT_NOT_YET_VALID: ["tls", "the server's certificate is not valid yet: compare the clocks"],
  ERR_TLS_CERT_ALTNAME_INVALID: [
    "tls",
    "the server's certificate is not for this host name: issue it with the name, or connect by one that it has",
  ],
  DEPTH_ZERO_SELF_SIGNED_CERT: ["tls", "the server's certificate is self-signed: configure its CA"],
  SELF_SIGNED_CERT_IN_CHAIN: UNKNOWN_CA,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_CA,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_CA,
  ECONNREFUSED: ["unreachable", "nothing listens there: is the server up, and is the port right?"],
  [ErrorCode.ConnectionRefused]: ["unreachable", "nothing listens there: is the server up?"],
  ENOTFOUND: ["unreachable", "no such host: check the name and the name server"],
  EAI_AGAIN: ["unreachable", "the name server does not answer"],
  EHOSTUNREACH: ["unreachable", "there is no route to it: check the network"],
  ENETUNREACH: ["unreachable", "there is no route to it: check the network"],
  ECONNRESET: ["unreachable", "the connection was reset"],
  EPIPE: ["unreachable", "the connection was reset"],
  ETIMEDOUT: ["unreachable", "it does not answer: check the network and firewalls"],
  [ErrorCode.Timeout]: ["unreachable", "it does not answer in time: is it overloaded or frozen?"],
};

/** Matches the TLS alerts and OpenSSL errors that have no specific explanation in the table above. */
const TLS_CODE = /^(ERR_SSL|ERR_TLS|ERR_OSSL|CERT_|UNABLE_TO|EPROTO|TLS$)/;

/** Explains an error from the NATS server at `url`. An `undefined` error means that the connection just ended. */
export function explainNatsError(url: string, error: unknown): BusProblem {
  const [kind, why] = meaningOf(error);
  return { kind, message: `NATS server ${url}: ${why}` };
}

function meaningOf(error: unknown): readonly [BusProblemKind, string] {
  if (error === undefined || error === null) return ["unreachable", "the connection ended"];
  if (!(error instanceof Error)) return ["protocol", String(error)];
  if (error instanceof NatsSecretError) return ["auth", error.message];
  if (error instanceof NotNatsError) return ["protocol", `${error.message}: is the port right?`];
  if (error instanceof MeshError) return ["tls", error.message];
  const code = "code" in error ? String(error.code) : "";
  const known = MEANINGS[code];
  if (known !== undefined) return known;
  if (TLS_CODE.test(code)) return ["tls", tlsFailure(error)];
  if (/slow consumer/i.test(error.message)) {
    return ["overload", "it closed the connection because this client read too slowly"];
  }
  if (error instanceof TimedOutError) return ["unreachable", error.message];
  if (code === ErrorCode.ProtocolError) return ["protocol", error.message];
  const cause = "chainedError" in error && error.chainedError;
  return cause instanceof Error ? meaningOf(cause) : ["unreachable", error.message];
}

function tlsFailure({ message }: Error): string {
  const alert = /alert ([a-z ]+)/.exec(message)?.[1];
  if (alert === undefined) return `TLS failed (${message.trim()})`;
  return /certificate|unknown ca/.test(alert)
    ? `it requires a client certificate that it trusts (${alert}): configure a certificate signed by its CA, and the key`
    : `TLS failed on the server's side (${alert}): see its log`;
}

export function describeForbidden(operation: "publish" | "subscribe", subject: string): string {
  return `${operation === "publish" ? "publishing" : "subscribing"} to ${subject}`;
}

export function natsPermissionAdvice(operation: "publish" | "subscribe", subject: string): string {
  const tokens = subject.split(".");
  const wide = tokens.length > 2 ? `${tokens.slice(0, 2).join(".")}.>` : subject;
  return (
    `add it to the user's permissions in the NATS server's configuration and reload it: ` +
    `permissions { ${operation}: { allow: ["${wide}"] } }`
  );
}
