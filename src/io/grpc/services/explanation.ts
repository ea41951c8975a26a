import type { ExplainedEndpoint } from "../../../core/balancing/explain.ts";
import { explainNewAgent } from "../../../core/balancing/explain-new-agent.ts";
import type { ExplainedWeight } from "../../../core/model/weight-source.ts";
import type {
  ExplainedEndpoint as ExplainedMessage,
  ExplainResponse,
} from "../../../gen/weir/v1/discovery.ts";
import type { RegistryService, ServiceState } from "../../../ports/registry-service.ts";
import { endpointToWire } from "../../wire/endpoint.ts";

/** Answers `Explain`. @param key empty for any client. @throws MeshError INVALID_ARGUMENT */
export function explanationOf(
  { view, isComplete }: ServiceState,
  key: string,
  registry: RegistryService,
): ExplainResponse {
  const wanted = view.defaults?.policy ?? "";
  const { balancing, endpoints, picks } = explainNewAgent(
    view.endpoints(),
    wanted,
    key || undefined,
  );
  const { policy, session = "", hashOn = policy === "source_hash" ? "ip" : "" } = balancing;
  return {
    ...{ policy, session, hashOn, picks, replicaId: registry.replicaId, settled: isComplete },
    endpoints: endpoints.map((one) => toWire(one, registry.weightOf(view.key, one.load.endpoint))),
    weights: registry.describeWeights(view.key),
  };
}

function toWire(
  { load, probability, reason }: ExplainedEndpoint,
  weight: ExplainedWeight,
): ExplainedMessage {
  const { by = "", why = "" } = reason ?? {};
  const source = { weightSource: weight.source, weightWhy: weight.why };
  return { endpoint: endpointToWire(load.endpoint), probability, reason: by, why, ...source };
}
