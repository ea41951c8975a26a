import { formatAddress } from "../../../core/model/instance.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { ExplainedEndpoint, ExplainResponse } from "../../../gen/weir/v1/discovery.ts";
import type {
  EndpointExplanation,
  ServiceExplanation,
} from "../../../ports/service-explanation.ts";
import { endpointFromWire } from "../../wire/endpoint.ts";

/** Reads the answer of `Explain`. @param service `namespace/service` */
export function explanationFromWire(
  service: string,
  { policy, endpoints, picks, replicaId, settled, hashOn, session, weights }: ExplainResponse,
): ServiceExplanation {
  return {
    service,
    policy,
    hashOn: hashOn || null,
    session: session || null,
    list: {
      source: "replica",
      replicaId,
      ageMs: null,
      problem: settled ? "" : "it may still lack instances: it has not settled yet",
    },
    picks,
    weights,
    endpoints: endpoints.map(fromWire),
  };
}

function fromWire(message: ExplainedEndpoint): EndpointExplanation {
  if (message.endpoint === undefined) {
    throw new MeshError("PROTOCOL_VIOLATION", "the control plane explained an empty endpoint");
  }
  const { id, address, ports, state, weight, priority } = endpointFromWire(message.endpoint);
  return {
    id,
    address: formatAddress(address, ports[0]?.port ?? 0),
    state,
    weight,
    weightSource: message.weightSource,
    weightWhy: message.weightWhy,
    priority,
    probability: message.probability,
    reason: message.reason === "" ? null : { by: message.reason, why: message.why },
    ejection: null,
    measured: null,
    report: null,
  };
}
