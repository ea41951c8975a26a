import { MeshError } from "../../../shared/core/mesh-error.ts";
import {
  ownNamespace,
  SEVERAL_NAMESPACES,
  servicesOfIds,
} from "../../../shared/core/own-namespace.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";

/**
 * Returns the namespace that a Consul or Eureka client sees, because these protocols cannot name one.
 * @throws MeshError INVALID_ARGUMENT if the client's identity has several
 */
export function callerNamespace({ name, services = [] }: Principal): string {
  const namespace = ownNamespace([...servicesOfIds([name]), ...services]);
  if (namespace !== SEVERAL_NAMESPACES) return namespace;
  throw new MeshError(
    "INVALID_ARGUMENT",
    "this client's identity has services in several namespaces, and its protocol cannot name one; give it a token for the services of one namespace",
  );
}
