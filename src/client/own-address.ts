import { isThisMachine } from "../shared/core/loopback.ts";
import { errorMessage, MeshError } from "../shared/core/mesh-error.ts";
import type { LocalNetwork, NetworkRoute } from "../shared/network/local-network-types.ts";

/** The value of the `address` setting with which Weir chooses the address itself. */
export const AUTO_ADDRESS = "auto";

export const LOOPBACK = "127.0.0.1";

/**
 * - `auto`: the address of the interface that reaches the control plane.
 * - `default`: the same, but loopback when the control plane runs on this machine.
 */
export type OwnAddressMode = "auto" | "default";

/** Derives the address from the route to the control plane. @throws MeshError INVALID_ARGUMENT without a route */
export async function chooseOwnAddress(
  choice: OwnAddressMode,
  controlPlanes: readonly string[],
  network: LocalNetwork,
): Promise<string> {
  const failures: string[] = [];
  const local: NetworkRoute[] = [];
  for (const controlPlane of controlPlanes) {
    try {
      const route = await network.routeTo(controlPlane);
      if (route.isLocal) local.push(route);
      else return route.source;
    } catch (error) {
      failures.push(`${controlPlane}: ${errorMessage(error)}`);
    }
  }
  if (choice === "default" && local.length > 0) return LOOPBACK;
  const outward = local.find(({ source }) => !isThisMachine(source));
  if (outward !== undefined || failures.length === 0) return outward?.source ?? LOOPBACK;
  throw new MeshError(
    "INVALID_ARGUMENT",
    `cannot choose an address: no route leads to the control plane (${failures.join("; ")}); ` +
      "give the address by which other machines reach this one, for example an agent's --address 10.0.0.7",
  );
}

/**
 * Returns an address that distinguishes this machine from others, even if the control plane is local or there is no
 * route to it.
 */
export async function machineAddress(
  controlPlanes: readonly string[],
  network: LocalNetwork,
): Promise<string> {
  const address = await chooseOwnAddress("auto", controlPlanes, network).catch(() => LOOPBACK);
  return isThisMachine(address) ? (network.firstAddress?.() ?? LOOPBACK) : address;
}
