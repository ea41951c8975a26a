import { hash64 } from "../model/hash.ts";
import {
  DEFAULT_NAMESPACE,
  type InstanceId,
  isInstanceId,
  isName,
  type ServiceKey,
  serviceKey,
} from "../model/names.ts";

/** The port of Consul's servers among themselves: clients show it, and do not use it. */
export const SERVER_PORT = 8_300;

/** Leaves room for the hash. */
const MAX_KEPT_CHARACTERS = 100;
const MAX_START_CHARACTERS = 54;

/**
 * Consul takes any text as a service's name. Weir's are host names, too, so `User_Service` is `user-service`, for clients of
 * either.
 */
export function serviceNameOf(name: string): string {
  return name
    .toLowerCase()
    .replace(/[^-a-z0-9]/g, "-")
    .replace(/^-+|-+$/g, "");
}

/** Its label lacks letters of the name, and so could be that of an unrelated service: `订单-web` is not `web`. */
export function losesLetters(name: string): boolean {
  return /[^ -~]/.test(name);
}

/** A label that no other identity has: for a name that is too long, has no letters of a label, or collides. */
export function hashedNameOf(name: string, identity = name.toLowerCase()): string {
  const start = serviceNameOf(serviceNameOf(name).slice(0, MAX_START_CHARACTERS));
  const hash = hash64(identity).toString(36).slice(-8);
  return `${start || "service"}-${hash}`;
}

/** The services of the mesh that a name may be: its label, if that is valid, and the hashed one. */
export function serviceKeysOf(name: string): [ServiceKey, ServiceKey?] {
  const [plain, hashed] = [serviceNameOf(name), serviceKey(DEFAULT_NAMESPACE, hashedNameOf(name))];
  return isName(plain) ? [serviceKey(DEFAULT_NAMESPACE, plain), hashed] : [hashed];
}

/** An instance's id when the service of another machine has the plain one. */
export function scopedIdOf(id: string, machine: string): InstanceId {
  return instanceIdOf(`${id}@${machine}`);
}

/** Consul takes any text as an ID: two that differ must not become one. */
export function instanceIdOf(id: string): InstanceId {
  if (isInstanceId(id)) return id as InstanceId;
  const kept = id
    .slice(0, MAX_KEPT_CHARACTERS)
    .replace(/[^-A-Za-z0-9._:@]/g, "-")
    .replace(/^[^A-Za-z0-9]+/, "");
  return `${kept === "" ? "id" : kept}-${hash64(id).toString(36)}` as InstanceId;
}
