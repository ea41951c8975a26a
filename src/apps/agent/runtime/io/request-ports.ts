import { formatDuration } from "../../../../core/model/duration-text.ts";
import { type AgentPortsOptions, openAgentPorts } from "../../../../io/proxy/agent-ports.ts";
import { systemClock } from "../../../../io/system-clock.ts";
import type { Edge, GatewaySettings, Issued } from "../../../../ports/gateway.ts";
import type { Log } from "../../../../ports/log.ts";

/** Idle client connections are closed soon, so that their clients notice at once when no other agent takes over the port. */
export const IDLE_GRACE_MS = 1_000;

export interface RequestPortsOptions extends AgentPortsOptions {
  readonly workers: number;
  /** Both are set for a gateway. */
  readonly gateway?: GatewaySettings | undefined;
  readonly edge: Edge | undefined;
  readonly issued?: Issued | undefined;
  readonly isWorker?: boolean;
}

/**
 * Opens an agent's ports, or a gateway's public ones in their place.
 * @returns also `asBound`, which gives the settings with which a worker opens the same ports. @throws MeshError
 */
export async function openRequestPorts(options: RequestPortsOptions) {
  const { gateway, edge, workers, takeOver = false } = options;
  if (gateway === undefined || edge === undefined) {
    const bound = await openAgentPorts(options);
    const asBound = () => ({ listen: bound.listenAddress, upstreamPorts: options.upstreamPorts });
    return { ...bound, certificates: undefined, asBound };
  }
  const { openGatewayPorts } = await import("../../gateway/io/public-listeners.ts");
  const own = { ...gateway, maxConnections: Math.ceil(gateway.maxConnections / workers) };
  const bound = await openGatewayPorts(own, { ...options, takeOver, edge, clock: systemClock });
  const asBound = (now = gateway) => {
    const ports = now.ports.map((port, i) => ({ ...port, listen: bound.ports[i]?.listen ?? "" }));
    return { gateway: { ...now, ports } };
  };
  return { ...bound, asBound };
}

/** Closes the ports at once, and resolves when their connections have ended. @param closeTimeout breaks the rest off */
export async function closeRequestPorts(
  ports: { stop(graceMs: number, idleGraceMs: number): Promise<void> },
  { closeTimeout }: { readonly closeTimeout: number },
  log: Log,
): Promise<void> {
  const message = `waiting for open requests and connections, for at most ${formatDuration(closeTimeout)} (--close-timeout)`;
  const cancel = systemClock.after(2 * IDLE_GRACE_MS, () => log.info({}, message));
  await ports.stop(closeTimeout, IDLE_GRACE_MS).finally(cancel);
}
