import { AUTO, ownAddress } from "../../../client/own-address.ts";
import { joinHostPort } from "../../../core/model/host-port.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { LocalNetwork } from "../../../ports/local-network.ts";
import type { AgentConfig } from "../config.ts";

/** Where the agent serves its metrics by mutual TLS. @returns `undefined` for nowhere. @throws MeshError INVALID_ARGUMENT */
export async function metricsAddress(
  { metrics, controlPlane }: AgentConfig,
  network: LocalNetwork,
  isJoined: boolean,
): Promise<string | undefined> {
  if (metrics === "none" || (metrics === AUTO && !isJoined)) return undefined;
  if (!isJoined)
    throw new MeshError("INVALID_ARGUMENT", "--metrics needs an identity: add --join TOKEN");
  if (metrics !== AUTO) return metrics;
  // An agent starts without a route to its control plane too, and then cannot tell its interfaces apart.
  return joinHostPort(await ownAddress("auto", controlPlane, network).catch(() => "0.0.0.0"), 0);
}
