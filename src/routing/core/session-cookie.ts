import { type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";

/**
 * Returns the name of a service's session cookie: `home.shop.orders` for `session: cookie:home`. The name includes the
 * service, because several services may share a host, and browsers keep one cookie per name and host.
 */
export function sessionCookieName(name: string, key: ServiceKey): string {
  const { namespace, service } = splitServiceKey(key);
  return `${name}.${namespace}.${service}`;
}
