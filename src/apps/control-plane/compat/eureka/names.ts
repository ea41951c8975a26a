import { hash64 } from "../../../../core/model/hash.ts";
import {
  DEFAULT_NAMESPACE,
  hostPartOfId,
  type InstanceId,
  isInstanceId,
  type ServiceKey,
  serviceKey,
} from "../../../../core/model/names.ts";

/**
 * The service of an application: `ORDERS` is `orders`, and `ORDER_SERVICE` is `order-service`, because Weir's names are
 * also host names.
 */
export function serviceNameOf(application: string): string {
  return application.toLowerCase().replace(/[^-a-z0-9]/g, "-");
}

/** Eureka has no namespaces, so all are in the default one. */
export function serviceOf(application: string): ServiceKey {
  return serviceKey(DEFAULT_NAMESPACE, serviceNameOf(application));
}

/** Clients look applications up by upper-case names. */
export function applicationOf(service: string): string {
  return service.toUpperCase();
}

/** Eureka takes any text as an id. One with characters that Weir has no room for gets a hash instead of them. */
export function instanceIdOf(text: string): InstanceId {
  if (isInstanceId(text)) return text as InstanceId;
  return `${hostPartOfId(text, "instance")}-${hash64(text).toString(36)}` as InstanceId;
}
