import { createHash } from "node:crypto";
import { type ServiceKey, splitServiceKey } from "../core/names.ts";

/** Returns the TLS server name of one port of an exported instance. The id is hashed, because it need not be a DNS label. */
export function relayNameOf(key: ServiceKey, instanceId: string, portName: string): string {
  const { namespace, service } = splitServiceKey(key);
  const label = createHash("sha256").update(`${instanceId}/${portName}`).digest("hex").slice(0, 32);
  return `${label}.${service}.${namespace}.relay.weir`;
}
