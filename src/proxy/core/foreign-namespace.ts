import { type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";
import { FOREIGN_NAMESPACE_CHECK, type SetupWarning } from "../../shared/core/status-report.ts";

/**
 * Returns a warning if a process resolves bare service names in a namespace to which none of its services belongs.
 * @param services the process's own services, as `NAMESPACE/SERVICE`
 */
export function foreignNamespaceWarning(
  services: readonly string[],
  namespace: string,
): SetupWarning | undefined {
  const [service] = services;
  if (service === undefined || services.some((one) => one.startsWith(`${namespace}/`)))
    return undefined;
  const own = splitServiceKey(service as ServiceKey).namespace;
  const detail = `the service ${service} resolves names like orders.weir in the namespace ${namespace}; to keep its calls in its own namespace, set --namespace ${own}`;
  return { check: FOREIGN_NAMESPACE_CHECK, service, detail };
}
