import type { RegistryService } from "../../../../api/registry-service.ts";
import {
  consulNameToServiceName,
  hashedNameOf,
  hasNonAsciiCharacters,
} from "../../../../shared/core/consul-names.ts";
import {
  DEFAULT_NAMESPACE,
  isName,
  type ServiceKey,
  serviceKey,
} from "../../../../shared/core/names.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import { chooseServiceKey, type ServiceKeyCandidates } from "../named-services.ts";

export interface NacosName {
  /** `public`, or empty, is Weir's default namespace. */
  readonly namespace: string;
  readonly groupName: string;
  readonly serviceName: string;
}

export const DEFAULT_GROUP = "DEFAULT_GROUP";

/** Nacos' limit. Source: alibaba/nacos, ParamCheckRule. */
const MAX_NAME_LENGTH = 512;

/** The prefix of a Nacos instance's `native` field. A JSON array follows: namespace, group, name and overflow values. */
const NATIVE_PREFIX = "nacos:";

/** `orders` maps to `shop-orders` in group `SHOP`, and to `orders` in the default group. */
export function nacosServiceCandidates(name: NacosName): ServiceKeyCandidates {
  const { groupName, serviceName } = name;
  if (serviceName === "" || serviceName.length > MAX_NAME_LENGTH) {
    throw invalidArgument([
      { field: "serviceName", description: `must have 1 to ${MAX_NAME_LENGTH} characters` },
    ]);
  }
  const [namespace, label] = [
    toWeirNamespace(name.namespace),
    groupPrefixOf(groupName) + consulNameToServiceName(serviceName),
  ];
  const hashed = serviceKey(namespace, hashedNameOf(label, nativePrefixOf(name)));
  const isUsable = isName(label) && !hasNonAsciiCharacters(groupName + serviceName);
  return isUsable ? [serviceKey(namespace, label), hashed] : [hashed];
}

export function serviceForNacosName(registry: RegistryService, name: NacosName): ServiceKey {
  return chooseServiceKey(registry, nacosServiceCandidates(name), ({ instance }) =>
    hasOtherNacosName(instance.native, nativePrefixOf(name)),
  );
}

export function toWeirNamespace(namespace: string): string {
  if (namespace === "" || namespace === "public") return DEFAULT_NAMESPACE;
  const label = consulNameToServiceName(namespace);
  return isName(label) && !hasNonAsciiCharacters(namespace) ? label : hashedNameOf(namespace);
}

export function groupPrefixOf(groupName: string): string {
  return groupName === DEFAULT_GROUP ? "" : `${consulNameToServiceName(groupName)}-`;
}

export function nativePrefixOf({ namespace, groupName, serviceName }: NacosName): string {
  return (
    NATIVE_PREFIX + JSON.stringify([namespace || "public", groupName, serviceName]).slice(0, -1)
  );
}

/**
 * Whether an instance was registered under another Nacos name. False for instances from other APIs.
 * @param prefix the result of `nativePrefixOf` for the requested name
 */
export function hasOtherNacosName(native: string | undefined, prefix: string): boolean {
  return native?.startsWith(NATIVE_PREFIX) === true && !native.startsWith(prefix);
}

export function encodeNativeField(name: NacosName, overflow: object): string {
  return `${nativePrefixOf(name)},${JSON.stringify(overflow)}]`;
}

/** Returns `undefined` for an instance from another API. */
export function decodeNativeField(
  native: string | undefined,
): (NacosName & { readonly overflow: object }) | undefined {
  if (!native?.startsWith(NATIVE_PREFIX)) return undefined;
  const [namespace, groupName, serviceName, overflow] = JSON.parse(
    native.slice(NATIVE_PREFIX.length),
  );
  return { namespace, groupName, serviceName, overflow };
}
