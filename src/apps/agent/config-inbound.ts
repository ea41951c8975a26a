import type { LocalInstance } from "../../client/local-instance.ts";
import { AUTO, LOOPBACK } from "../../client/own-address.ts";
import type { SettingViolation } from "../../config/parse-settings.ts";
import { splitHostPort, withoutPort } from "../../core/model/host-port.ts";
import type { AgentInstanceSettings } from "./config-schema.ts";

/** A local instance, and where the agent takes the requests for it. */
export interface AgentInstance extends LocalInstance {
  /** `10.0.0.7:18081`; port 0 lets the system choose, and `auto` the agent. `undefined`: others connect to the program itself. */
  readonly inbound?: string | undefined;
}

/** Others reach the instance where the agent listens for it, unless its settings name another address. */
export function advertised(entry: AgentInstanceSettings): AgentInstanceSettings {
  const { inbound, address = LOOPBACK } = entry;
  if (inbound === undefined || inbound === AUTO) return entry;
  const isOpen = address === LOOPBACK || (address === AUTO && !isAnyAddress(inbound));
  return isOpen ? { ...entry, address: withoutPort(inbound) } : entry;
}

/** Probes go to the program itself, which may accept connections of this machine only. */
export function behindInbound(local: LocalInstance, inbound: string | undefined): AgentInstance {
  const { probe } = local;
  if (inbound === undefined) return { ...local, inbound };
  return {
    ...local,
    inbound,
    programHost: LOOPBACK,
    probe: probe && { ...probe, target: { ...probe.target, host: LOOPBACK } },
  };
}

/** @param bound the address that the agent listens on for it; `undefined` without one */
export function registeredAt(local: AgentInstance, bound: string | undefined): LocalInstance {
  if (bound === undefined) return local;
  const { instance } = local;
  const { port } = splitHostPort(bound);
  return {
    ...local,
    instance: { ...instance, ports: instance.ports.map((of) => ({ ...of, port })) },
  };
}

export function inboundViolations(entries: readonly AgentInstanceSettings[]): SettingViolation[] {
  return entries.flatMap((entry, index) => {
    const problem = entry.inbound === undefined ? undefined : problemOf(entry, entry.inbound);
    if (problem === undefined) return [];
    return [{ path: ["instances", index, "inbound"], description: problem }];
  });
}

function problemOf(entry: AgentInstanceSettings, inbound: string): string | undefined {
  const { address = LOOPBACK, ports = [] } = entry;
  if (protocolOf(entry) === "tcp")
    return "takes requests of HTTP and gRPC, and this port is tcp: leave inbound out";
  if (ports.length > 1) return "takes requests for one port: register each port as an instance";
  if (/^(?:unix:|\/)/.test(address)) return "takes requests for a port, and not for a unix socket";
  if (address !== LOOPBACK || !isAnyAddress(inbound)) return undefined;
  return `${inbound} is no address to connect to: add that of this machine, for example address: 10.0.0.7, or auto`;
}

function protocolOf({ ports, defaults }: AgentInstanceSettings) {
  return ports?.[0]?.protocol ?? defaults?.protocol;
}

/** Accepts connections at all addresses of the machine. */
function isAnyAddress(inbound: string): boolean {
  return /^(?:0\.0\.0\.0|\[[0:]+\])$/.test(withoutPort(inbound));
}
