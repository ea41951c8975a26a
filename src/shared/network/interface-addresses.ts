import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";

/** The addresses of all network interfaces, in the order of the system. */
export function interfaceAddresses(): NetworkInterfaceInfo[] {
  try {
    return Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
  } catch {
    // Sandboxes may forbid listing the interfaces.
    return [];
  }
}
