import type { InboundListenerSpec } from "../../ports/inbound-listener-spec.ts";
import type { ListenerSecurity } from "../../ports/listener-security.ts";
import type { MeshIdentity } from "../../ports/mesh-identity.ts";
import type { BindOptions } from "../listener/bound-port.ts";
import { openInbound } from "./inbound-listener.ts";
import { ProxyListener, type UpstreamPort } from "./proxy-listener.ts";
import { TcpListener, type TcpListenerOptions, type TcpListenerSpec } from "./tcp/tcp-listener.ts";

export interface AgentPortsOptions extends TcpListenerOptions, BindOptions {
  /** The port for requests, which `security` and `mayMove` apply to. */
  readonly listen: string;
  readonly security: ListenerSecurity;
  readonly tcp: readonly TcpListenerSpec[];
  readonly upstreamPorts?: readonly UpstreamPort[] | undefined;
  readonly inbound: readonly InboundListenerSpec[];
  /** Adds mutual TLS to the inbound ports. */
  readonly identity?: MeshIdentity | undefined;
}

/**
 * Opens all ports that carry an agent's traffic.
 * @returns their addresses as bound, in the order of the options; `stop` is that of `ProxyListener`
 * @throws MeshError when one cannot be bound; the others are closed again
 */
export async function openAgentPorts(options: AgentPortsOptions) {
  const { handler, pools, security, identity, takeOver = false, mayMove = false } = options;
  const open: { stop(graceMs: number, idleGraceMs?: number): Promise<void> }[] = [];
  const kept = <One extends (typeof open)[number]>(listener: One): One => {
    open.push(listener);
    return listener;
  };
  const stop = async (graceMs: number, idleGraceMs?: number): Promise<void> => {
    await Promise.all(open.map((listener) => listener.stop(graceMs, idleGraceMs)));
  };
  try {
    const main = kept(new ProxyListener({ handler, pools, security }));
    const listenAddress = await main.listen(options.listen, { takeOver, mayMove });
    for (const port of options.upstreamPorts ?? [])
      await main.listenFor(port, takeOver, options.log);
    const tcpAddresses: string[] = [];
    for (const port of options.tcp)
      tcpAddresses.push(await kept(new TcpListener(port, options)).listen(takeOver));
    const inboundAddresses: string[] = [];
    for (const port of options.inbound)
      inboundAddresses.push(kept(await openInbound(port, { pools, identity, takeOver })).address);
    return { listenAddress, tcpAddresses, inboundAddresses, stop };
  } catch (error) {
    await stop(0);
    throw error;
  }
}
