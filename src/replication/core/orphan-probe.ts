import type { Instance } from "../../shared/core/instance.ts";
import { formatAddress } from "../../shared/core/instance.ts";
import { isLoopback } from "../../shared/core/loopback.ts";

/** Where to probe an instance that has lost its owner. An accepted connection proves that the instance is running. */
export interface ProbeAddress {
  readonly host: string;
  readonly port: number;
}

/**
 * @param isOneMachine whether all replicas and instances run on this machine; otherwise a loopback address
 *   reaches another process
 * @returns `undefined` when the instance cannot be probed from here
 */
export function probeAddressOf(
  { address, ports }: Instance,
  isOneMachine: boolean,
): ProbeAddress | undefined {
  const port = ports[0]?.port ?? 0;
  if (address.kind === "unix" || port === 0) return undefined;
  if (isLoopback(formatAddress(address, port)) && !isOneMachine) return undefined;
  return { host: address.value, port };
}
