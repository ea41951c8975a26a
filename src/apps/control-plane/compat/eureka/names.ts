import { hashedNameOf } from "../../../../core/consul/names.ts";
import { hash64 } from "../../../../core/model/hash.ts";
import {
  DEFAULT_NAMESPACE,
  hostPartOfId,
  type InstanceId,
  isInstanceId,
  isName,
  type ServiceKey,
  serviceKey,
} from "../../../../core/model/names.ts";
import type { InstanceRecord } from "../../../../core/registry/record.ts";
import type { RegistryService } from "../../../../ports/registry-service.ts";
import { type Candidates, serviceFor } from "../named-services.ts";
import { isOfOtherApplication } from "./native.ts";

/**
 * The service of an application: `ORDERS` is `orders`, and `ORDER_SERVICE` is `order-service`, because Weir's names are
 * also host names.
 */
function serviceNameOf(application: string): string {
  return application.toLowerCase().replace(/[^-a-z0-9]/g, "-");
}

/** Eureka has no namespaces, so all are in the default one. */
export function candidatesOf(application: string): Candidates {
  const [label, hashed] = [
    serviceNameOf(application),
    serviceKey(DEFAULT_NAMESPACE, hashedNameOf(application)),
  ];
  return isName(label) ? [serviceKey(DEFAULT_NAMESPACE, label), hashed] : [hashed];
}

/** The service that has this instance of the application, or that gets it. */
export function serviceOf(
  registry: RegistryService,
  application: string,
  id: InstanceId,
): ServiceKey {
  const isOther = ({ instance }: InstanceRecord): boolean =>
    isOfOtherApplication(instance.native, application);
  const label = serviceNameOf(application);
  const plain = isName(label) ? serviceKey(DEFAULT_NAMESPACE, label) : undefined;
  // Without the hash, which would cost a heartbeat more than all the rest.
  const present = plain && registry.holderOf(plain, id);
  return present && !isOther(present)
    ? present.service.key
    : serviceFor(registry, candidatesOf(application), isOther);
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
