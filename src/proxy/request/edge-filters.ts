import type { RoutingDecision } from "../../routing/core/decide.ts";
import type { AppliedFilter, CompiledRule } from "../../routing/core/service-rules.ts";
import { DEFAULT_BUFFER } from "../core/default-buffering.ts";
import { portForNewConnection } from "../upstream/destination.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";

/** The filter chain opens each filter object once, so a rule keeps its object. */
const DEFAULT_BUFFERS = new WeakMap<CompiledRule, AppliedFilter<"bufferBody">>();

/** Returns the filters for a visitor's request with a body, including the gateway's default buffer if it applies. */
export function filtersWithDefaultBuffer(
  decision: RoutingDecision,
  service: UpstreamService,
): readonly AppliedFilter[] | undefined {
  const { rule, rules, handling, backend, redirect, port: targetPort } = decision;
  if ((redirect ?? backend.status) !== undefined || setsBufferBody(decision))
    return handling.filters;
  // An HTTP/2 server has neither chunks nor a worker for each connection, and its streams must not wait.
  const protocol = portForNewConnection(service, { targetPort })?.protocol;
  if (protocol === "http2" || protocol === "grpc") return handling.filters;
  const buffer = DEFAULT_BUFFERS.get(rule) ?? {
    field: "bufferBody",
    spec: DEFAULT_BUFFER,
    service: rules.service,
    rule: rule.name,
    owner: "rule",
  };
  DEFAULT_BUFFERS.set(rule, buffer);
  return [...(handling.filters ?? []), buffer];
}

function setsBufferBody({ rule, rules, earlier }: RoutingDecision): boolean {
  const isSet = (rule.spec.bufferBody ?? rules.spec.bufferBody) !== undefined;
  return isSet || (earlier !== undefined && setsBufferBody(earlier));
}
