/** Decides whether a request gets another attempt. */
import type { EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import type { AttemptEnd } from "../../core/resilience/outcome.ts";
import type { Exchange } from "../../ports/exchange.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import { IDEMPOTENT, MAX_CONNECT_ATTEMPTS, NOT_PROCESSED } from "./failures.ts";
import type { RequestRouting } from "./request-routing.ts";

/** A request whose latest attempt has failed, or finds no free connection. */
export interface RetrySituation {
  readonly exchange: Exchange;
  readonly service: UpstreamService;
  readonly routing: RequestRouting<Exchange> | undefined;
  /** Includes the latest attempt. */
  readonly attempts: number;
  readonly tried: readonly EndpointLoad[];
  /** Whether its upstream selects one instance. */
  readonly isPinned: boolean;
  readonly attemptEndsAtMs: number;
  readonly deadlineAtMs: number;
}

/**
 * The method, the body, the deadline and the budget must allow a retry. A retry is withdrawn from the budget.
 *
 * @param end `responded` for a status that a rule retries, whatever the method
 */
export function takesRetry(situation: RetrySituation, end: AttemptEnd, nowMs: number): boolean {
  const { exchange, service, deadlineAtMs } = situation;
  if (!isSafeAfter(situation, end) || !exchange.canReplay || nowMs >= deadlineAtMs) return false;
  if (!hasAttempts(situation, end, nowMs)) return false;
  // Unprocessed requests cost no budget, because their retries add no load: one dead instance of three would
  // use it up.
  if (!NOT_PROCESSED.has(end) && !service.retryBudget.tryWithdraw(nowMs)) {
    service.stats.retriesRefused += 1;
    return false;
  }
  service.stats.retries += 1;
  return true;
}

/** A request leaves the queue of its endpoint only for another candidate. A full primary works, so no backup takes its requests. */
export function staysInQueue(situation: RetrySituation, load: EndpointLoad): boolean {
  const { exchange, service, routing, attempts, tried, isPinned } = situation;
  if (service.settings.limitsPoolWait) return false;
  if (!exchange.canReplay || attempts > retryAttemptsOf(situation) || isPinned) return true;
  const { candidates } = service.choiceOf(routing?.decision.backend.subset);
  return candidates.every((other) => other === load || tried.includes(other));
}

function isSafeAfter(situation: RetrySituation, end: AttemptEnd): boolean {
  const { exchange, routing, attemptEndsAtMs, deadlineAtMs } = situation;
  if (end === "responded" || NOT_PROCESSED.has(end)) return true;
  const isIdempotent = IDEMPOTENT.has(exchange.method);
  if (end !== "timed-out" || attemptEndsAtMs === deadlineAtMs)
    return end === "reset" && isIdempotent;
  return isIdempotent || routing?.decision.handling.retries?.on?.includes(504) === true;
}

/** An endpoint that cannot be connected uses up no attempt while others are left. Backups and the other backends of a Route count. */
function hasAttempts(situation: RetrySituation, end: AttemptEnd, nowMs: number): boolean {
  const { service, routing, attempts, tried, isPinned } = situation;
  const retryAttempts = retryAttemptsOf(situation);
  if (attempts <= retryAttempts) return true;
  if (end !== "connect-failed" || retryAttempts === 0) return false;
  if (isPinned || attempts >= MAX_CONNECT_ATTEMPTS) return false;
  return routing?.canRetry(service, tried, nowMs) ?? service.choiceOf(undefined).canServe(tried);
}

function retryAttemptsOf({ service, routing }: RetrySituation): number {
  return routing?.decision.handling.retries?.attempts ?? service.settings.retryAttempts;
}
