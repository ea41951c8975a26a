/** Decides what a service name without a namespace means for a caller that has set no namespace. */
import { MeshError } from "./mesh-error.ts";
import { DEFAULT_NAMESPACE, type ServiceKey, splitServiceKey } from "./names.ts";
import { parseSpiffeId } from "./spiffe-id.ts";

/** The namespace of a caller that belongs to several. It is not a valid name, so no service can be found in it. */
export const SEVERAL_NAMESPACES = "*";

/** Stands for the service of a bearer token, which may be in any namespace. */
export const UNNAMED_SERVICE = `${SEVERAL_NAMESPACES}/*` as ServiceKey;

/** Returns the services among SPIFFE IDs. Operators, readers and replicas belong to no namespace. */
export function servicesOfIds(ids: readonly string[]): ServiceKey[] {
  return ids.flatMap((id) => {
    const parts = parseSpiffeId(id);
    return parts?.role === "service" ? (parts.name as ServiceKey) : [];
  });
}

/**
 * Returns the namespace of a short name that a program gives to its own service. `default` is safe for an identity of
 * several namespaces, because the control plane refuses a service that the identity does not cover.
 * @param certified the services of the program's identity
 */
export function registrationNamespace(certified: readonly ServiceKey[]): string {
  const namespace = ownNamespace(certified);
  return namespace === SEVERAL_NAMESPACES ? DEFAULT_NAMESPACE : namespace;
}

/**
 * Returns the namespace of the short names that a program calls, or `SEVERAL_NAMESPACES`.
 * @param certified the services of the program's identity
 * @param served the program's own services, as `NAME` or `NAMESPACE/NAME`. They narrow a wider identity.
 */
export function ownNamespace(
  certified: readonly ServiceKey[],
  served: readonly string[] = [],
): string {
  const namespaceOf = (name: string): string =>
    name.includes("/")
      ? splitServiceKey(name as ServiceKey).namespace
      : registrationNamespace(certified);
  const [ofIdentity, ofServices] = [certified.map(namespaceOf), served.map(namespaceOf)];
  const isCovered = (namespace: string): boolean =>
    ofIdentity.includes(namespace) || certified.includes(UNNAMED_SERVICE);
  const isNarrower = served.length > 0 && ofServices.every(isCovered);
  const all = new Set([...ofServices, ...(isNarrower ? [] : ofIdentity)]);
  const [only = DEFAULT_NAMESPACE, other] = all;
  return other === undefined ? only : SEVERAL_NAMESPACES;
}

/** @param fullName the name with the placeholder `NAMESPACE`, in the form that the caller must write */
export function ambiguousNameMessage(name: string, fullName = `NAMESPACE/${name}`): string {
  return `the name ${name} is ambiguous, because the caller belongs to several namespaces, or has only a bearer token; write ${fullName}, or choose a namespace with --namespace or WEIR_NAMESPACE`;
}

/** Returns the namespace of a short name. @throws MeshError INVALID_ARGUMENT if the caller has several */
export function namespaceForName(name: string, own: string): string {
  if (own !== SEVERAL_NAMESPACES) return own;
  throw new MeshError("INVALID_ARGUMENT", ambiguousNameMessage(name), { isPermanent: true });
}
