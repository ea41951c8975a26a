import { isName, type ServiceKey, serviceKey, splitServiceKey } from "./names.ts";

export const IDENTITY_ROLES = ["service", "reader", "operator", "replica"] as const;
export type IdentityRole = (typeof IDENTITY_ROLES)[number];

export interface SpiffeIdParts {
  readonly trustDomain: string;
  readonly role: IdentityRole;
  /** The name within the role. For a service, it has the form `namespace/service`. */
  readonly name: string;
}

/** The valid characters of a trust domain and of a path segment. Source: SPIFFE ID, 2.1 and 2.2. */
const TRUST_DOMAIN = /^[a-z0-9._-]{1,255}$/;
const SEGMENT = /^(?!\.\.?$)[A-Za-z0-9._-]{1,128}$/;

const ID = /^spiffe:\/\/([^/]+)\/(?:ns\/([^/]+)\/svc\/([^/]+)|(reader|operator|replica)\/([^/]+))$/;

export function isTrustDomain(text: string): boolean {
  return TRUST_DOMAIN.test(text);
}

/** Whether `text` can name a reader, an operator or a replica. */
export function isSpiffeIdSegment(text: string): boolean {
  return SEGMENT.test(text);
}

/** Formats a service's SPIFFE ID: `spiffe://DOMAIN/ns/NAMESPACE/svc/SERVICE`. */
export function serviceSpiffeId(trustDomain: string, key: ServiceKey): string {
  const { namespace, service } = splitServiceKey(key);
  return `spiffe://${trustDomain}/ns/${namespace}/svc/${service}`;
}

/** Formats a SPIFFE ID: like `serviceSpiffeId` for a service, otherwise `spiffe://DOMAIN/ROLE/NAME`. */
export function spiffeId({ trustDomain, role, name }: SpiffeIdParts): string {
  if (role === "service") return serviceSpiffeId(trustDomain, name as ServiceKey);
  return `spiffe://${trustDomain}/${role}/${name}`;
}

/** @returns `undefined` if `id` is not a mesh SPIFFE ID, for example the name of a token's holder */
export function parseSpiffeId(id: string): SpiffeIdParts | undefined {
  const [, trustDomain = "", namespace = "", service = "", role, name = ""] = ID.exec(id) ?? [];
  if (!isTrustDomain(trustDomain)) return undefined;
  if (role !== undefined)
    return isSpiffeIdSegment(name) ? { trustDomain, role: role as IdentityRole, name } : undefined;
  if (!isName(namespace) || !isName(service)) return undefined;
  return { trustDomain, role: "service", name: serviceKey(namespace, service) };
}
