import type { RegistryService } from "../../../../api/registry-service.ts";
import type { InstanceRecord } from "../../../../registry/core/record.ts";
import { hashedNameOf } from "../../../../shared/core/consul-names.ts";
import { hash64 } from "../../../../shared/core/hash.ts";
import {
  hostPartOfId,
  type InstanceId,
  isInstanceId,
  isName,
  type ServiceKey,
  serviceKey,
} from "../../../../shared/core/names.ts";
import { chooseServiceKey, type ServiceKeyCandidates } from "../named-services.ts";
import { isOfOtherApplication } from "./native.ts";

/** A service name must be a valid host name: `ORDERS` becomes `orders`, and `ORDER_SERVICE` becomes `order-service`. */
function serviceNameOf(application: string): string {
  return application.toLowerCase().replace(/[^-a-z0-9]/g, "-");
}

export function eurekaServiceCandidates(
  namespace: string,
  application: string,
): ServiceKeyCandidates {
  const [label, hashed] = [
    serviceNameOf(application),
    serviceKey(namespace, hashedNameOf(application)),
  ];
  return isName(label) ? [serviceKey(namespace, label), hashed] : [hashed];
}

/** Returns the key of the service under which a Eureka instance is registered, or should be registered. */
export function eurekaServiceKeyOf(
  registry: RegistryService,
  namespace: string,
  application: string,
  id: InstanceId,
): ServiceKey {
  const isOther = ({ instance }: InstanceRecord): boolean =>
    isOfOtherApplication(instance.native, application);
  const label = serviceNameOf(application);
  const plain = isName(label) ? serviceKey(namespace, label) : undefined;
  // A fast path that avoids hashing the name, which would cost more than the rest of a heartbeat.
  const present = plain && registry.holderOf(plain, id);
  return present && !isOther(present)
    ? present.service.key
    : chooseServiceKey(registry, eurekaServiceCandidates(namespace, application), isOther);
}

/** Clients look applications up by upper-case names. */
export function eurekaAppNameOf(service: string): string {
  return service.toUpperCase();
}

/** A Eureka id can be any text. One that is not a valid instance id is sanitized and gets a hash suffix. */
export function toInstanceId(text: string): InstanceId {
  if (isInstanceId(text)) return text as InstanceId;
  return `${hostPartOfId(text, "instance")}-${hash64(text).toString(36)}` as InstanceId;
}
