import { serviceNameOf } from "../../../../core/consul/names.ts";
import {
  DEFAULT_NAMESPACE,
  isName,
  type ServiceKey,
  serviceKey,
} from "../../../../core/model/names.ts";
import { echo } from "../../../../core/model/text.ts";
import { invalidArgument } from "../../../../core/model/violations.ts";

/** Nacos' own name of a service. */
export interface NacosName {
  /** `public`, or empty, is Weir's default namespace. */
  readonly namespace: string;
  readonly groupName: string;
  readonly serviceName: string;
}

export const DEFAULT_GROUP = "DEFAULT_GROUP";

/** `orders` of the group `SHOP` is Weir's `shop-orders`, and that of the default group is `orders`. */
export function serviceOf({ namespace, groupName, serviceName }: NacosName): ServiceKey {
  const name = prefixOf(groupName) + serviceNameOf(serviceName);
  if (isName(name)) return serviceKey(namespaceOf(namespace), name);
  const description = `${echo(serviceName)} has no name in Weir: use at most 63 letters, digits and -`;
  throw invalidArgument([{ field: "serviceName", description }]);
}

export function namespaceOf(namespace: string): string {
  if (namespace === "" || namespace === "public") return DEFAULT_NAMESPACE;
  if (isName(namespace)) return namespace;
  const description = `${echo(namespace)} is not allowed; use at most 63 of a-z, 0-9 and -`;
  throw invalidArgument([{ field: "namespace", description }]);
}

/** What the names of a group's services begin with. */
export function prefixOf(groupName: string): string {
  return groupName === DEFAULT_GROUP ? "" : `${serviceNameOf(groupName)}-`;
}
