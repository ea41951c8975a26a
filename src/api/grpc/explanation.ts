import { setImmediate } from "node:timers/promises";
import type { ExplainedEndpoint } from "../../balancing/core/explain.ts";
import { explainNewAgent } from "../../balancing/core/explain-new-agent.ts";
import {
  ExplainedEndpoint as ExplainedMessage,
  ExplainResponse,
} from "../../gen/weir/v1/discovery.ts";
import { readRegionRecord } from "../../shared/core/regions.ts";
import type { ExplainedWeight } from "../../shared/core/weight-source.ts";
import { endpointToWire } from "../../shared/wire/endpoint.ts";
import type { RegistryService, ServiceState } from "../registry-service.ts";
import { encodeLongResponse } from "./long-response.ts";

/** The field number of `endpoints` in ExplainResponse. */
const ENDPOINTS = 2;

/**
 * @param key the client's hash key; empty for an arbitrary client
 * @throws MeshError INVALID_ARGUMENT
 */
export async function encodeExplainResponse(
  { view, isComplete }: ServiceState,
  key: string,
  registry: RegistryService,
): Promise<Buffer> {
  const wanted = view.defaults?.policy ?? "";
  const all = view.endpoints();
  // Yields to the event loop, because sorting and explaining a large service are both slow.
  await setImmediate();
  const { balancing, endpoints, picks } = explainNewAgent(all, wanted, key || undefined);
  const { policy, session = "", hashOn = policy === "source_hash" ? "ip" : "" } = balancing;
  const isTcp = view.defaults?.protocol === "tcp";
  const { targets = [] } = readRegionRecord(view.resources, "Failover") ?? {};
  const head = ExplainResponse.encode({
    policy,
    session,
    hashOn,
    picks,
    replicaId: registry.replicaId,
    settled: isComplete,
    endpoints: [],
    failoverTargets: targets.flatMap(({ service, skipsTcp }) => (skipsTcp && isTcp ? [] : service)),
    weights: registry.describeWeights(view.key),
  });
  return encodeLongResponse(head.finish(), ENDPOINTS, endpoints, (one) =>
    ExplainedMessage.encode(toWire(one, registry.weightOf(view.key, one.load.endpoint))).finish(),
  );
}

function toWire(
  { load, probability, reason }: ExplainedEndpoint,
  weight: ExplainedWeight,
): ExplainedMessage {
  const { by = "", why = "" } = reason ?? {};
  const source = { weightSource: weight.source, weightWhy: weight.why };
  return { endpoint: endpointToWire(load.endpoint), probability, reason: by, why, ...source };
}
