import { isIP } from "node:net";
import { hostOf } from "../core/host-port.ts";

/**
 * Whether a `Host` header is an IP address, `localhost` or the name that the port listens on. This prevents DNS
 * rebinding, in which a web page points its own name at this machine.
 */
export function isOwnHost(header: string, listen: string): boolean {
  const host = hostOf(header).toLowerCase();
  return host === "localhost" || host === hostOf(listen).toLowerCase() || isIP(host) > 0;
}
