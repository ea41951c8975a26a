import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { AttemptEndReason } from "../core/outcome.ts";
import type { Exchange } from "../exchange.ts";
import type { RequestFailover } from "../failover/request-failover.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import { IDEMPOTENT_METHODS, MAX_CONNECT_ATTEMPTS, NOT_PROCESSED_RESULTS } from "./failures.ts";
import type { RequestRouting } from "./request-routing.ts";

/** The state of a request whose latest attempt failed or found no free connection. */
export interface RetrySituation {
  readonly exchange: Exchange;
  readonly service: UpstreamService;
  readonly routing: RequestRouting<Exchange> | undefined;
  /** Set if the service is imported or may fail over. */
  readonly failover: RequestFailover | undefined;
  /** The number of attempts so far, including the latest. */
  readonly attempts: number;
  readonly tried: readonly EndpointLoad[];
  /** Whether the request's destination is one specific instance. */
  readonly isPinned: boolean;
  readonly attemptEndsAtMs: number;
  readonly deadlineAtMs: number;
}

/**
 * Returns whether the method, body, deadline and retry budget allow a retry. If so, charges the budget.
 * @param end `responded` for a status that a rule retries regardless of the method
 */
export function tryAcquireRetry(
  situation: RetrySituation,
  end: AttemptEndReason,
  nowMs: number,
): boolean {
  const { exchange, service, deadlineAtMs } = situation;
  if (!isSafeAfter(situation, end) || !exchange.canReplay || nowMs >= deadlineAtMs) return false;
  if (!hasAttempts(situation, end, nowMs)) return false;
  // Retries of unprocessed requests add no load, so they cost no budget. Otherwise one dead instance out of three would
  // exhaust the budget.
  if (!NOT_PROCESSED_RESULTS.has(end) && !service.retryBudget.tryWithdraw(nowMs)) {
    service.stats.retriesRefused += 1;
    return false;
  }
  service.stats.retries += 1;
  return true;
}

/** Whether a request keeps waiting for a connection, rather than moving to an untried endpoint that is no backup. */
export function staysInQueue(situation: RetrySituation, load: EndpointLoad): boolean {
  const { exchange, service, routing, attempts, tried, isPinned } = situation;
  if (service.settings.limitsPoolWait || escapesForeignDrain(situation, load)) return false;
  const mayLeave = exchange.canReplay && retryAttemptsOf(situation) > 0;
  if (mayLeave && situation.failover !== undefined && load.isUnreachable) return false;
  if (!exchange.canReplay || attempts > retryAttemptsOf(situation) || isPinned) return true;
  const { candidates } = service.choiceOf(routing?.decision.backend.subset);
  return candidates.every((other) => other === load || tried.includes(other));
}

/**
 * Whether an unsent request should leave the queue of a draining foreign instance, even without retries. A drain in
 * another region does not wait for queued requests, and a large request cannot be repeated after its rejection.
 */
export function escapesForeignDrain(
  { exchange, service, failover, isPinned }: RetrySituation,
  load: EndpointLoad | undefined,
): boolean {
  if (failover === undefined || load === undefined || !exchange.canReplay) return false;
  const isForeign = failover.origin !== undefined || service.imported !== undefined;
  if (!isForeign || isPinned || load.endpoint.state !== "draining") return false;
  return service.usable.length > 0 || service.failover?.firstUsable(exchange.traffic) !== undefined;
}

function isSafeAfter(situation: RetrySituation, end: AttemptEndReason): boolean {
  const { exchange, routing, attemptEndsAtMs, deadlineAtMs } = situation;
  if (end === "responded" || NOT_PROCESSED_RESULTS.has(end)) return true;
  const isIdempotent = IDEMPOTENT_METHODS.has(exchange.method);
  if (end !== "timed-out" || attemptEndsAtMs === deadlineAtMs)
    return end === "reset" && isIdempotent;
  return isIdempotent || routing?.decision.handling.retries?.on?.includes(504) === true;
}

/** Connect failures do not use up attempts while untried endpoints remain, including backups and other backends. */
function hasAttempts(situation: RetrySituation, end: AttemptEndReason, nowMs: number): boolean {
  const { service, routing, failover, attempts, tried, isPinned } = situation;
  const retryAttempts = retryAttemptsOf(situation);
  if (attempts <= retryAttempts) return true;
  if (end === "pool-full" && escapesForeignDrain(situation, tried.at(-1)))
    return attempts < MAX_CONNECT_ATTEMPTS;
  const isUnreached =
    end === "connect-failed" ||
    (failover !== undefined &&
      (end === "refused" || (end === "pool-full" && tried.at(-1)?.isUnreachable)));
  if (!isUnreached || retryAttempts === 0) return false;
  if (isPinned || attempts >= MAX_CONNECT_ATTEMPTS) return false;
  if (failover?.canRetry(service, routing?.decision, nowMs)) return true;
  return routing?.canRetry(service, tried, nowMs) ?? service.choiceOf(undefined).canServe(tried);
}

function retryAttemptsOf({ service, routing }: RetrySituation): number {
  return routing?.decision.handling.retries?.attempts ?? service.settings.retryAttempts;
}
