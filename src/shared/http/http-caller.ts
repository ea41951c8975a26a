import { MeshError, type MeshErrorCode } from "../core/mesh-error.ts";
import {
  type Authenticator,
  type CallerIdentity,
  isRevocableIdentity,
  principalOf,
} from "../listener/authenticator.ts";
import type { Principal } from "../listener/authorizer.ts";
import type { HttpAnswer } from "./http-answer.ts";

export interface AuthenticatedCaller {
  readonly identity: CallerIdentity;
  /** The caller's `address:port`. */
  readonly peer: string;
  readonly authenticator: Authenticator;
}

export interface HttpCaller {
  readonly caller: Principal;
  /** Aborts when the caller stops waiting for the response. */
  readonly signal: AbortSignal;
}

/** The abort reason when a caller disconnects. Without a reason, each abort would build an error with a stack trace. */
export const CALLER_DISCONNECTED = "the caller waits no longer";

/**
 * Runs a handler for an authenticated caller, and converts a MeshError to an HTTP status and text. A pending handler is
 * aborted when the caller disconnects or its token is revoked.
 * @param gone aborted by the connection when the caller disconnects
 */
export function runHttpHandler(
  admitted: AuthenticatedCaller,
  gone: AbortController,
  answer: (of: HttpCaller) => HttpAnswer | Promise<HttpAnswer>,
): HttpAnswer | Promise<HttpAnswer> {
  const caller = principalOf(admitted.identity, admitted.peer);
  try {
    const given = answer({ caller, signal: gone.signal });
    if (!(given instanceof Promise)) return given;
    const safe = given.catch(errorToHttpAnswer);
    return isRevocableIdentity(admitted.identity)
      ? unlessRevoked(safe, admitted, () => gone.abort())
      : safe;
  } catch (error) {
    return errorToHttpAnswer(error);
  }
}

/** Resolves to `answer`, or to a 401 if the caller's token is revoked during the wait, which may last minutes. */
function unlessRevoked(
  answer: Promise<HttpAnswer>,
  { identity, authenticator }: AuthenticatedCaller,
  stop: () => void,
): Promise<HttpAnswer> {
  return new Promise((resolve) => {
    const grant = authenticator.hold(identity, () => {
      stop();
      resolve(revoked(identity));
    });
    void answer.then((later) => {
      authenticator.release(grant);
      resolve(grant.isRevoked ? revoked(identity) : later);
    });
  });
}

function revoked({ member }: CallerIdentity): HttpAnswer {
  const why =
    member?.whyRefused() ??
    "the token of this request was removed from this program's --token-file: give another one that is in it";
  return { status: 401, body: `${why}\n` };
}

const STATUS: Partial<Record<MeshErrorCode, number>> = {
  INVALID_ARGUMENT: 400,
  PERMISSION_DENIED: 403,
  SERVICE_NOT_FOUND: 404,
  INSTANCE_NOT_FOUND: 404,
  POLICY_NOT_FOUND: 404,
  RESOURCE_NOT_FOUND: 404,
  SUPERSEDED: 409,
};

/** Returns a 503 response that closes the connection, so that rejected clients do not fill the port. */
export function overLimitAnswer(why: string): HttpAnswer {
  return { status: 503, body: `${why}\n`, headers: { "retry-after": "5", connection: "close" } };
}

export function portFullAnswer(maxConnections: number): HttpAnswer {
  return overLimitAnswer(
    `this port has its limit of ${maxConnections} connections: retry later, or use another replica`,
  );
}

/** Converts an error to a response. Only a MeshError's message is shown to the caller. */
export function errorToHttpAnswer(error: unknown): HttpAnswer {
  if (!(error instanceof MeshError)) {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    process.emitWarning(`an answer by HTTP failed unexpectedly: ${text}`);
    return { status: 500, body: "this request failed; the log of this program has the cause\n" };
  }
  if (error.code === "LIMIT_REACHED") return overLimitAnswer(error.message);
  return { status: STATUS[error.code] ?? 503, body: `${error.message}\n` };
}
