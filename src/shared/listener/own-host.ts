import { isIP } from "node:net";
import { hostOf } from "../core/host-port.ts";

/**
 * Against DNS rebinding: whether a `Host` header is an IP address, `localhost` or the name that the port listens on.
 * A web page that points its own name at this machine sends that name.
 */
export function isOwnHost(header: string, listen: string): boolean {
  const host = hostOf(header).toLowerCase();
  return host === "localhost" || host === hostOf(listen).toLowerCase() || isIP(host) > 0;
}
