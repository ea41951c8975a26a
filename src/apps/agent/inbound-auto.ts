import type { Address } from "../../core/model/instance.ts";
import { isThisMachine } from "../../core/model/loopback.ts";
import { MeshError } from "../../core/model/mesh-error.ts";
import type { LocalNetwork } from "../../ports/local-network.ts";
import type { AgentConfig } from "./config.ts";
import type { AgentInstance } from "./config-inbound.ts";
import { AUTO } from "./config-schema.ts";

/**
 * Replaces each `inbound: auto` by a free port at the address by which other machines reach this one.
 * @throws MeshError INVALID_ARGUMENT when no address is given, and no route leads to a control plane.
 */
export async function withInboundAddresses(
  config: AgentConfig,
  network: LocalNetwork,
): Promise<AgentConfig> {
  let found: Promise<Address> | undefined;
  const resolve = async (local: AgentInstance): Promise<AgentInstance> => {
    if (local.inbound !== AUTO) return local;
    let { address } = local.instance;
    if (address.value === AUTO) {
      found ??= towardsControlPlane(config.controlPlane, network);
      address = await found;
    }
    return {
      ...local,
      instance: { ...local.instance, address },
      inbound: `${listenHost(address, network)}:0`,
    };
  };
  return { ...config, instances: await Promise.all(config.instances.map(resolve)) };
}

/** Loopback only when every control plane is on this machine. */
async function towardsControlPlane(
  controlPlanes: readonly string[],
  network: LocalNetwork,
): Promise<Address> {
  const failures: string[] = [];
  for (const controlPlane of controlPlanes) {
    try {
      const value = await network.sourceFor(controlPlane);
      if (!isThisMachine(value)) return { kind: "ip", value };
    } catch (error) {
      failures.push(`${controlPlane}: ${error instanceof Error ? error.message : error}`);
    }
  }
  if (failures.length === 0) return { kind: "ip", value: "127.0.0.1" };
  throw new MeshError(
    "INVALID_ARGUMENT",
    `inbound auto found no route to the control plane (${failures.join("; ")}); ` +
      "add the address by which other machines reach this one, for example --address 10.0.0.7",
  );
}

/** A host name may resolve differently here, and an address behind NAT cannot be bound: then all interfaces listen. */
function listenHost({ kind, value }: Address, network: LocalNetwork): string {
  const isOwn = isThisMachine(value) || (kind === "ip" && network.has(value));
  if (value.includes(":")) return isOwn ? `[${value}]` : "[::]";
  return isOwn ? value : "0.0.0.0";
}
