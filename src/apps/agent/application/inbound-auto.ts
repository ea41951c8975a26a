import { withInboundAddress } from "../../../data-plane/inbound-address.ts";
import type { LocalNetwork } from "../../../ports/local-network.ts";
import type { AgentConfig } from "../config.ts";

/** Chooses the inbound addresses that the settings leave open. @throws MeshError see `withInboundAddress` */
export async function withInboundAddresses(
  config: AgentConfig,
  network: LocalNetwork,
  isJoined = false,
): Promise<AgentConfig> {
  const context = { controlPlanes: config.controlPlane, network, isJoined };
  const instances = config.instances.map((local) => withInboundAddress(local, context));
  return { ...config, instances: await Promise.all(instances) };
}
