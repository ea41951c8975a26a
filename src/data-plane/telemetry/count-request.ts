import type { RequestResult } from "../../core/model/request-outcome.ts";
import type { Decision } from "../../core/routing/decide.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";

export interface EndedRequest {
  /** The service that the caller named. */
  readonly called: UpstreamService;
  /** The service that its rules chose, if they chose one. */
  readonly chosen: UpstreamService | undefined;
  readonly decision: Decision | undefined;
  readonly operation: string;
  /** Of the last attempt; `""` without one. */
  readonly endpointId: string;
  readonly result: RequestResult;
  readonly latencyMs: number;
}

/** Counts a request that this process sent. */
export function countRequest(request: EndedRequest): void {
  const { called, chosen = called, decision, result, latencyMs } = request;
  chosen.stats.requests.add(request.operation, request.endpointId, result, latencyMs);
  // Otherwise a service that passes requests on would show only those that it refuses.
  if (decision !== undefined && chosen !== called)
    called.stats.requests.add(firstRuleOf(decision), "", result, latencyMs);
}

function firstRuleOf({ earlier, rule }: Decision): string {
  return earlier === undefined ? `rule ${rule.name}` : firstRuleOf(earlier);
}
