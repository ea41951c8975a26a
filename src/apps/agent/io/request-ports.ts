import { type AgentPortsOptions, openAgentPorts } from "../../../io/proxy/agent-ports.ts";
import { systemClock } from "../../../io/system-clock.ts";
import type { Edge, GatewaySettings } from "../../../ports/gateway.ts";

export interface RequestPortsOptions extends AgentPortsOptions {
  readonly workers: number;
  /** Both are set for a gateway. */
  readonly gateway?: GatewaySettings | undefined;
  readonly edge: Edge | undefined;
}

/**
 * Opens an agent's ports, or a gateway's public ones in their place.
 * @returns also `asBound`: the settings with which a worker opens the same ports. @throws MeshError
 */
export async function openRequestPorts(options: RequestPortsOptions) {
  const { gateway, edge, pools, log, workers, takeOver = false } = options;
  if (gateway === undefined || edge === undefined) {
    const bound = await openAgentPorts(options);
    return {
      ...bound,
      asBound: { listen: bound.listenAddress, upstreamPorts: options.upstreamPorts },
    };
  }
  const { openGatewayPorts } = await import("../../../io/gateway-ports.ts");
  const own = { ...gateway, maxConnections: Math.ceil(gateway.maxConnections / workers) };
  const bound = await openGatewayPorts(own, { pools, log, takeOver, edge, clock: systemClock });
  return { ...bound, asBound: { gateway: { ...gateway, ports: bound.ports } } };
}
