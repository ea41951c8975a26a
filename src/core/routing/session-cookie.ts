import { type ServiceKey, splitServiceKey } from "../model/names.ts";

/**
 * The name of the cookie that holds one service's session: `home.shop.orders` for `session: cookie:home`. A browser keeps
 * one cookie of a name for a host, and several services may be behind that host.
 */
export function serviceCookie(name: string, key: ServiceKey): string {
  const { namespace, service } = splitServiceKey(key);
  return `${name}.${namespace}.${service}`;
}
