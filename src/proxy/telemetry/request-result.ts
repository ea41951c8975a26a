import type { FailureRules } from "../../routing/core/statuses.ts";
import { CLIENT_CLOSED_REQUEST, GRPC_UNAVAILABLE } from "../../shared/core/grpc-status.ts";
import {
  ABANDONED_RESULT,
  NO_INSTANCE_RESULT,
  type RequestResult,
  SUCCESS_RESULT,
  TIMEOUT_RESULT,
} from "../../shared/core/request-outcome.ts";
import { grpcCodeOfResponse, resultOfResponse } from "../core/outcome.ts";
import type { Exchange, ReasonFlag } from "../exchange.ts";
import { MAX_HALF_CLOSE_MS } from "../relay/half-close.ts";

/** A cancel after this share of the timeout counts as a timeout, because the client's deadline includes connecting. */
const DEADLINE_SHARE = 0.8;

const NO_RESPONSE: { readonly [Reason in ReasonFlag]?: string } = {
  NR: "unknown service",
  UH: NO_INSTANCE_RESULT.cause,
  UF: "no connection",
  UR: "reset",
  UT: TIMEOUT_RESULT.cause,
  UP: "invalid response",
  UA: "no authentication",
};

/**
 * Classifies a request that no rule or limit refused.
 * @param status sent to the client, or 0. @param reason why no complete response was relayed
 */
export function classifyRequestResult(
  exchange: Exchange,
  status: number,
  reason: ReasonFlag | undefined,
  durationMs: number,
  failures?: FailureRules,
): RequestResult {
  // A late half-close means that the client left. Many servers continue, but no caller receives the result.
  if (durationMs - (exchange.halfClosedForMs ?? durationMs) > MAX_HALF_CLOSE_MS)
    return ABANDONED_RESULT;
  if (reason === undefined) return resultOfRelayed(exchange, status, failures);
  if (reason === "DC") return resultOfLeaving(exchange, status, durationMs);
  if (reason !== "UO" && status >= 400 && status < 500) {
    const code = grpcCodeOfResponse(exchange, status);
    return resultOfResponse(status, code === GRPC_UNAVAILABLE ? undefined : code);
  }
  return resultWithoutResponse(reason);
}

export function resultWithoutResponse(reason: ReasonFlag): RequestResult {
  if (reason === "UO") return { outcome: "refused", cause: "overload" };
  return { outcome: "no_response", cause: NO_RESPONSE[reason] ?? "" };
}

function resultOfRelayed(
  exchange: Exchange,
  status: number,
  failures?: FailureRules,
): RequestResult {
  const code = grpcCodeOfResponse(exchange, status);
  const result = resultOfResponse(status, code, failures);
  if (result !== ABANDONED_RESULT) return result;
  // The service itself returned "cancelled" to a caller that was still connected.
  return { outcome: "client_error", cause: code === undefined ? String(status) : "CANCELLED" };
}

function resultOfLeaving(exchange: Exchange, status: number, durationMs: number): RequestResult {
  const { timeoutMs = Number.POSITIVE_INFINITY, bytesRelayed, hasLength, traffic } = exchange;
  // A cancellation near the deadline is a timeout, because gRPC clients cancel a call at its deadline.
  if (durationMs >= DEADLINE_SHARE * timeoutMs) return TIMEOUT_RESULT;
  if (bytesRelayed === 0 || hasLength === true) return ABANDONED_RESULT;
  // Disconnecting is the normal way for a caller to end an event stream.
  return traffic === "grpc" || status === CLIENT_CLOSED_REQUEST
    ? SUCCESS_RESULT
    : resultOfResponse(status);
}
