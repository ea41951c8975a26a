import type { RoutingDecision } from "../../routing/core/decide.ts";
import type { RequestResult } from "../../shared/core/request-outcome.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";

export interface EndedRequest {
  /** The service that the caller named. */
  readonly called: UpstreamService;
  /** The service that the routing rules or a failover chose, if any. */
  readonly chosen: UpstreamService | undefined;
  readonly decision: RoutingDecision | undefined;
  readonly operation: string;
  /** The endpoint of the last attempt; `""` if there was no attempt. */
  readonly endpointId: string;
  readonly result: RequestResult;
  readonly latencyMs: number;
}

export function countRequest(request: EndedRequest): void {
  const { called, chosen = called, decision, result, latencyMs } = request;
  chosen.stats.requests.add(request.operation, request.endpointId, result, latencyMs);
  // Also count the request for the called service. A service that only forwards would otherwise show only its rejected
  // requests.
  if (chosen !== called)
    called.stats.requests.add(
      decision ? firstRuleOf(decision) : request.operation,
      "",
      result,
      latencyMs,
    );
}

function firstRuleOf({ earlier, rule }: RoutingDecision): string {
  return earlier === undefined ? `rule ${rule.name}` : firstRuleOf(earlier);
}
