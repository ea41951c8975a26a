import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";

export function interfaceAddresses(): NetworkInterfaceInfo[] {
  try {
    return Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
  } catch {
    // Sandboxes may forbid listing the interfaces.
    return [];
  }
}
