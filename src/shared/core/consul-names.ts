import { hash64 } from "./hash.ts";
import {
  DEFAULT_NAMESPACE,
  type InstanceId,
  isInstanceId,
  isName,
  type ServiceKey,
  serviceKey,
} from "./names.ts";

/** Consul's server-to-server port. Clients display it but do not connect to it. */
export const CONSUL_SERVER_PORT = 8_300;

/** Length limits for the readable part of an id and of a name, which leave room for the hash suffix. */
const MAX_KEPT_CHARACTERS = 100;
const MAX_START_CHARACTERS = 54;

/**
 * Converts a Consul service name, which can be any text, to a Weir name, which must be a valid host name. For example,
 * `User_Service` becomes `user-service` for both Consul and Weir clients.
 */
export function consulNameToServiceName(name: string): string {
  return name
    .toLowerCase()
    .replace(/[^-a-z0-9]/g, "-")
    .replace(/^-+|-+$/g, "");
}

/** Whether `consulNameToServiceName` drops letters of the name, which risks a collision: `订单-web` would become `web`. */
export function hasNonAsciiCharacters(name: string): boolean {
  return /[^ -~]/.test(name);
}

/** Returns a unique DNS label with a hash suffix, for a name that is too long, has no valid letters, or collides. */
export function hashedNameOf(name: string, identity = name.toLowerCase()): string {
  const start = consulNameToServiceName(
    consulNameToServiceName(name).slice(0, MAX_START_CHARACTERS),
  );
  const hash = hash64(identity).toString(36).slice(-8);
  return `${start || "service"}-${hash}`;
}

/** Returns the service keys that a Consul name may map to: the plain name, if valid, and the hashed name. */
export function consulNameToServiceKeys(
  name: string,
  namespace: string = DEFAULT_NAMESPACE,
): [ServiceKey, ServiceKey?] {
  const [plain, hashed] = [
    consulNameToServiceName(name),
    serviceKey(namespace, hashedNameOf(name)),
  ];
  return isName(plain) ? [serviceKey(namespace, plain), hashed] : [hashed];
}

/** Returns a machine-scoped instance id, for use when another machine's service already has the plain id. */
export function machineScopedId(id: string, machine: string): InstanceId {
  return consulIdToInstanceId(`${id}@${machine}`);
}

/** Converts a Consul ID, which can be any text, to an instance id. A hash suffix keeps different IDs distinct. */
export function consulIdToInstanceId(id: string): InstanceId {
  if (isInstanceId(id)) return id as InstanceId;
  const kept = id
    .slice(0, MAX_KEPT_CHARACTERS)
    .replace(/[^-A-Za-z0-9._:@]/g, "-")
    .replace(/^[^A-Za-z0-9]+/, "");
  return `${kept === "" ? "id" : kept}-${hash64(id).toString(36)}` as InstanceId;
}
