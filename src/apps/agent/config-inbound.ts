import type { SettingViolation } from "../../config/parse-settings.ts";
import type { LocalInstance } from "../../data-plane/local-instance.ts";
import { type AgentInstanceSettings, AUTO } from "./config-schema.ts";

/** A local instance, and where the agent takes the requests for it. */
export interface AgentInstance extends LocalInstance {
  /** `10.0.0.7:18081`; port 0 lets the system choose, and `auto` the agent. `undefined`: others connect to the program itself. */
  readonly inbound?: string | undefined;
}

const THIS_MACHINE = "127.0.0.1";

/** Others reach the instance where the agent listens for it, unless its settings name another address. */
export function advertised(entry: AgentInstanceSettings): AgentInstanceSettings {
  const { inbound, address } = entry;
  if (inbound === undefined || inbound === AUTO || address !== THIS_MACHINE) return entry;
  return { ...entry, address: hostOf(inbound) };
}

/** Probes go to the program itself, which may accept connections of this machine only. */
export function behindInbound(local: LocalInstance, inbound: string | undefined): AgentInstance {
  const { probe } = local;
  if (inbound === undefined || probe === undefined) return { ...local, inbound };
  return {
    ...local,
    inbound,
    probe: { ...probe, target: { ...probe.target, host: THIS_MACHINE } },
  };
}

/** @param bound the address that the agent listens on for it; `undefined` without one */
export function registeredAt(local: AgentInstance, bound: string | undefined): LocalInstance {
  if (bound === undefined) return local;
  const { instance } = local;
  const port = Number(bound.slice(bound.lastIndexOf(":") + 1));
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
  const { address, ports = [] } = entry;
  if (protocolOf(entry) === "tcp")
    return "takes requests of HTTP and gRPC, and this port is tcp: leave inbound out";
  if (ports.length > 1) return "takes requests for one port: register each port as an instance";
  if (/^(?:unix:|\/)/.test(address)) return "takes requests for a port, and not for a unix socket";
  if (address !== THIS_MACHINE || !isAnyAddress(inbound)) return undefined;
  return `${inbound} is no address to connect to: add that of this machine, for example address: 10.0.0.7`;
}

function protocolOf({ ports, defaults }: AgentInstanceSettings) {
  return ports?.[0]?.protocol ?? defaults?.protocol;
}

function hostOf(inbound: string): string {
  return inbound.slice(0, inbound.lastIndexOf(":"));
}

/** Accepts connections at all addresses of the machine. */
function isAnyAddress(inbound: string): boolean {
  return /^(?:0\.0\.0\.0|\[[0:]+\])$/.test(hostOf(inbound));
}
