import type { ExplainedEndpoint } from "../../../core/balancing/explain.ts";
import { explainNewAgent } from "../../../core/balancing/explain-new-agent.ts";
import type {
  ExplainedEndpoint as ExplainedMessage,
  ExplainResponse,
} from "../../../gen/weir/v1/discovery.ts";
import type { ServiceState } from "../../../ports/registry-service.ts";
import { endpointToWire } from "../../wire/endpoint.ts";

/** Answers `Explain`. @param key empty for any client. @throws MeshError INVALID_ARGUMENT */
export function explanationOf(
  { view, isComplete }: ServiceState,
  key: string,
  replicaId: string,
): ExplainResponse {
  const wanted = view.defaults?.policy ?? "";
  const { balancing, endpoints, picks } = explainNewAgent(
    view.endpoints(),
    wanted,
    key || undefined,
  );
  const { policy, session = "", hashOn = policy === "source_hash" ? "ip" : "" } = balancing;
  const about = { policy, session, hashOn, replicaId, settled: isComplete };
  return { ...about, endpoints: endpoints.map(toWire), picks };
}

function toWire({ load, probability, reason }: ExplainedEndpoint): ExplainedMessage {
  const { by = "", why = "" } = reason ?? {};
  return { endpoint: endpointToWire(load.endpoint), probability, reason: by, why };
}
