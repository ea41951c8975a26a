import { AUTO, ownAddress } from "../../client/own-address.ts";
import type { Address } from "../../core/model/instance.ts";
import { isThisMachine } from "../../core/model/loopback.ts";
import type { LocalNetwork } from "../../ports/local-network.ts";
import type { AgentConfig } from "./config.ts";
import type { AgentInstance } from "./config-inbound.ts";

/**
 * Replaces each `inbound: auto` by a free port at the address by which other machines reach this one.
 * @throws MeshError INVALID_ARGUMENT when no address is given, and no route leads to a control plane.
 */
export async function withInboundAddresses(
  config: AgentConfig,
  network: LocalNetwork,
): Promise<AgentConfig> {
  let found: Promise<string> | undefined;
  const resolve = async (local: AgentInstance): Promise<AgentInstance> => {
    if (local.inbound !== AUTO) return local;
    const { addressChoice, ...given } = local;
    if (addressChoice === undefined)
      return { ...local, inbound: `${listenHost(local.instance.address, network)}:0` };
    found ??= ownAddress("auto", config.controlPlane, network);
    const address = { kind: "ip", value: await found } as const;
    return {
      ...given,
      instance: { ...local.instance, address },
      machine: isThisMachine(address.value) ? network.machine : "",
      inbound: `${listenHost(address, network)}:0`,
    };
  };
  return { ...config, instances: await Promise.all(config.instances.map(resolve)) };
}

/** A host name may resolve differently here, and an address behind NAT cannot be bound: then all interfaces listen. */
function listenHost({ kind, value }: Address, network: LocalNetwork): string {
  const isOwn = isThisMachine(value) || (kind === "ip" && network.has(value));
  if (value.includes(":")) return isOwn ? `[${value}]` : "[::]";
  return isOwn ? value : "0.0.0.0";
}
