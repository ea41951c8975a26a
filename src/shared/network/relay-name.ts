import { createHash } from "node:crypto";
import { type ServiceKey, serviceKey, splitServiceKey } from "../core/names.ts";

/** Returns the TLS server name of one port of an exported instance. The id is hashed, because it need not be a DNS label. */
export function relayNameOf(key: ServiceKey, instanceId: string, portName: string): string {
  const { namespace, service } = splitServiceKey(key);
  const label = createHash("sha256").update(`${instanceId}/${portName}`).digest("hex").slice(0, 32);
  return `${label}.${service}.${namespace}.relay.weir`;
}

const RELAY_NAME = /^[0-9a-f]{32}\.([a-z0-9-]{1,63})\.([a-z0-9-]{1,63})\.relay\.weir$/;

/** @returns `undefined` unless the name has the form of `relayNameOf` */
export function serviceOfRelayName(name: string): ServiceKey | undefined {
  const [, service, namespace] = RELAY_NAME.exec(name) ?? [];
  return service && namespace ? serviceKey(namespace, service) : undefined;
}
