/** A namespace is a tenant's set of services. */
export const DEFAULT_NAMESPACE = "default";

/** `namespace/service`: names cannot hold a slash, so the key is unambiguous. */
export type ServiceKey = string & { readonly __brand: "ServiceKey" };

/** An instance's id, unique within its service. */
export type InstanceId = string & { readonly __brand: "InstanceId" };

/** Identifies one process of an instance. Changes at each restart. */
export type RegistrationId = string & { readonly __brand: "RegistrationId" };

/** A DNS label, so that a name also works as a host name, metric label and file name. Source: RFC 1123, 2.1. */
const NAME = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;

/** Instance ids are looser than names, because people use `host:port` and ULIDs. 1..128 characters. */
const INSTANCE_ID = /^[A-Za-z0-9]([-A-Za-z0-9._:@]{0,126}[A-Za-z0-9])?$/;

/** Whether the text is a valid namespace, service name or port name. */
export function isName(text: string): boolean {
  return text.length <= 63 && NAME.test(text);
}

/** Whether the text is a valid instance id or registration id. */
export function isInstanceId(text: string): boolean {
  return text.length <= 128 && INSTANCE_ID.test(text);
}

export function serviceKey(namespace: string, service: string): ServiceKey {
  return `${namespace}/${service}` as ServiceKey;
}

export function splitServiceKey(key: ServiceKey): { namespace: string; service: string } {
  const slash = key.indexOf("/");
  return { namespace: key.slice(0, slash), service: key.slice(slash + 1) };
}

/** Leaves room in an id for a port and a counter after the host name. */
const MAX_HOST_PART = 100;

/** The part of a host name that is valid in an id. @param fallback used when no valid character is left */
export function hostPartOfId(hostName: string, fallback: string): string {
  const part = hostName
    .replace(/[^A-Za-z0-9._-]/g, "-")
    .slice(0, MAX_HOST_PART)
    .replace(/^[^A-Za-z0-9]+|[^A-Za-z0-9]+$/g, "");
  return part === "" ? fallback : part;
}
