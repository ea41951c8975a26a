import type { Endpoint } from "../../shared/core/endpoint.ts";
import { type BalancingConfig, parseBalancing } from "./balancing.ts";
import { EndpointLoad } from "./endpoint-load.ts";
import { type BalancingExplanation, explainBalancing } from "./explain.ts";
import { DEFAULT_POLICY } from "./policy.ts";
import type { AvoidanceReason } from "./reason.ts";

/**
 * Explains how a new agent with default settings and no request history would balance across the endpoints.
 * @param wanted the service's policy with its parameters, or `""` if the service specifies none
 * @param key the value that the policy hashes, or `undefined` for any client
 * @throws MeshError INVALID_ARGUMENT
 */
export function explainNewAgent(
  endpoints: readonly Endpoint[],
  wanted: string,
  key: string | undefined,
): BalancingExplanation & { readonly balancing: BalancingConfig } {
  const read = parseBalancing(wanted);
  const balancing = "policy" in read ? read : { policy: DEFAULT_POLICY };
  const { policy } = balancing;
  const loads = endpoints.map((endpoint) => new EndpointLoad(endpoint));
  return {
    balancing,
    ...explainBalancing({ policy, loads, objection: objectionOf, nowMs: 0 }, key),
  };
}

function objectionOf({ address }: Endpoint): AvoidanceReason | undefined {
  if (address.kind !== "unix") return undefined;
  const why = `it is at the unix socket ${address.value}, which only an agent uses that registered it, or whose settings list it in unixSockets`;
  return { by: "unix-socket", why };
}
