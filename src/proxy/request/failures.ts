import type { RoutingDecision } from "../../routing/core/decide.ts";
import type { AttemptEndReason } from "../core/outcome.ts";
import type { Exchange, ReasonFlag } from "../exchange.ts";
import { outsideHostAdvice } from "./refusals.ts";

/**
 * The limit on failed connect attempts per request. It is high, because backups and fallbacks are tried only after all
 * other endpoints. It only bounds the work of one request: each failure ejects an endpoint, which later requests skip.
 */
export const MAX_CONNECT_ATTEMPTS = 100;

export const MAX_DESCRIBED_ATTEMPTS = 11;

/**
 * An endpoint that answers none of its pending requests for this long may be down. Open connections give no other sign
 * of failure until a request times out.
 */
export const SUSPECT_SILENCE_MS = 2_000;

/** Methods that are safe to repeat. Source: RFC 9110, 9.2.2. */
export const IDEMPOTENT_METHODS: ReadonlySet<string> = new Set([
  "GET",
  "HEAD",
  "OPTIONS",
  "TRACE",
  "PUT",
  "DELETE",
]);

/** Whether an instance may be carrying out the request, and must not get it a second time. */
export function isOpenWrite({ isSent, method }: Exchange): boolean {
  return isSent === true && !IDEMPOTENT_METHODS.has(method);
}

/** The arguments of `Exchange.reject` for a write that outlasts its proxy. */
export const PROXY_STOPPED = [
  502,
  "UR",
  "502: the proxy stopped before the response. The request may have been carried out.",
] as const;

/** Attempt results that guarantee that the endpoint has not started to process the request. */
export const NOT_PROCESSED_RESULTS: ReadonlySet<AttemptEndReason> = new Set([
  "connect-failed",
  "pool-full",
  "no-socket",
  "refused",
]);

/** Attempt results that may mean the endpoint's machine is down, or merely slower than the client's timeout. */
export const MAYBE_DOWN_RESULTS: ReadonlySet<AttemptEndReason> = new Set([
  "connect-failed",
  "pool-full",
  "timed-out",
  "client-gone",
]);

export type FailedAttemptEnd = Exclude<AttemptEndReason, "responded">;

interface Failure {
  /** Status of the error response; 0 when the client has left or already got a response. */
  readonly status: number;
  readonly reason: ReasonFlag;
  readonly what: string;
  readonly advice: string;
}

const FAILURE_RESPONSES: Readonly<Record<FailedAttemptEnd, Failure>> = {
  "connect-failed": {
    status: 502,
    reason: "UF",
    what: "no connection to an endpoint",
    advice: "Check that the instance runs and listens on its registered port.",
  },
  "pool-full": {
    status: 503,
    reason: "UO",
    what: "no connection to an endpoint is free",
    advice: "Raise pool.maxConnectionsPerEndpoint, or start more instances.",
  },
  "no-socket": {
    status: 503,
    reason: "UO",
    what: "no socket is left for a connection to an endpoint",
    advice:
      "Raise the limit of open files (ulimit -n; systemd: LimitNOFILE), or widen the range of local ports (net.ipv4.ip_local_port_range).",
  },
  refused: {
    status: 503,
    reason: "UR",
    what: "the endpoint accepted no more requests",
    advice: "Start more instances, or retry.",
  },
  reset: {
    status: 502,
    reason: "UR",
    what: "the endpoint closed the connection without a response",
    advice: "The request may have been carried out; see the instance's log.",
  },
  "timed-out": {
    status: 504,
    reason: "UT",
    what: "the endpoint did not answer in time",
    advice: "Look at the instance, or raise the service's timeout.",
  },
  "protocol-error": {
    status: 502,
    reason: "UP",
    what: "the endpoint's response is not valid",
    advice: "Check that the instance speaks on this port what it was registered with.",
  },
  "client-slow": {
    status: 408,
    reason: "DT",
    what: "the request's body did not arrive in time",
    advice: "Send it faster, or raise the service's timeout.",
  },
  "client-invalid": {
    status: 400,
    reason: "BR",
    what: "the request's body is not valid",
    advice: "Look at the program that sent it, and at the proxies before this one.",
  },
  "body-too-large": {
    status: 413,
    reason: "BR",
    what: "the request's body is too large",
    advice: "Send less, or raise the rule's maxBody.",
  },
  "too-large": {
    status: 431,
    reason: "BR",
    what: "the request's headers are too large for the endpoint",
    advice: "Send less metadata, or raise the limit of the instance's server.",
  },
  truncated: { status: 0, reason: "UR", what: "", advice: "" },
  "client-gone": { status: 0, reason: "DC", what: "", advice: "" },
};

/** A 408 invites the client to repeat the request, and Chromium does so, although an instance has read its start. */
const SLOW_WRITE: Failure = { ...FAILURE_RESPONSES["client-slow"], status: 400 };

export function failureResponseOf(end: FailedAttemptEnd, method: string): Failure {
  const isSlowWrite = end === "client-slow" && !IDEMPOTENT_METHODS.has(method);
  return isSlowWrite ? SLOW_WRITE : FAILURE_RESPONSES[end];
}

/** Matches the code of a certificate or TLS error, with which `errorText` ends the description of an attempt. */
const TLS_ERROR_CODE = /\((?:ERR_TLS_|ERR_SSL_|UNABLE_TO_|\w*CERT)\w*\)$/;

interface AttemptHistory {
  readonly method: string;
  /** Whether the endpoint's agent denied access. */
  readonly isDenied: boolean;
  readonly isExternal: boolean;
  readonly attempts: number;
  readonly history: string;
  /** The host, if it is outside the mesh. */
  readonly outside: string | undefined;
}

export function describeFailedRequest(
  end: FailedAttemptEnd,
  story: AttemptHistory,
  decision: RoutingDecision | undefined,
): string {
  const { status, what } = failureResponseOf(end, story.method);
  const { attempts, history } = story;
  const tried = attempts === 1 ? "" : ` after ${attempts} attempts`;
  const advice = end === "connect-failed" ? connectAdvice(story) : failureAdvice(end, decision);
  return `${status}: ${what}${tried}: ${history}. ${advice}`;
}

function connectAdvice({ history, outside, isDenied, isExternal }: AttemptHistory): string {
  if (outside !== undefined) return `The host is outside the mesh. ${outsideHostAdvice(outside)}`;
  if (isExternal)
    return TLS_ERROR_CODE.test(history)
      ? "The TLS handshake failed. Check the scheme, the host name and ca in the ExternalService."
      : "Check the ExternalService, and that this machine can resolve and reach the host.";
  if (isDenied)
    return "The instance's agent denied access. Check the caller's identity and the service's access rules.";
  if (TLS_ERROR_CODE.test(history))
    return "The port is open, but the TLS handshake failed. Check the certificate and TLS settings of the instance or its agent.";
  return FAILURE_RESPONSES["connect-failed"].advice;
}

/** For a timeout, names the rule that overrode the service's timeout, if any. */
export function failureAdvice(
  end: FailedAttemptEnd,
  decision: RoutingDecision | undefined,
): string {
  if (end !== "timed-out" || decision === undefined) return FAILURE_RESPONSES[end].advice;
  const { name, handling } = decision.rule;
  if ((handling.timeoutMs ?? handling.attemptTimeoutMs) === undefined)
    return failureAdvice(end, decision.earlier);
  return `Look at the instance, or raise the timeout of the rule ${name} in the Route of ${decision.rules.service}.`;
}
