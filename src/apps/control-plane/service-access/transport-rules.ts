import { readAccessSpec } from "../../../identity/core/access-rules.ts";
import { deliveredAccess, NAMESPACE_ACCESS_KIND } from "../../../identity/core/namespace-access.ts";
import { hasGuardedRoute } from "../../../routing/schema/route-documents.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { BACKEND_TLS_KIND, speaksMeshTls } from "../../../shared/core/mesh-tls.ts";
import type { DeliveredResource } from "../../../shared/core/resource.ts";

export interface TransportRules {
  readonly access: ReturnType<typeof readAccessSpec>;
  readonly isClosedByDefault: boolean;
  readonly isIsolated: boolean;
  readonly isStrict: boolean;
  /** Whether the service's Route has guards or guarded rules. */
  readonly isGuarded: boolean;
  /** Selects the endpoints that agents may call; `undefined` if they may call all. */
  readonly isAllowed: ((endpoint: Endpoint) => boolean) | undefined;
  /** Whether requests to an endpoint would cross the network without TLS. */
  isPlaintext(endpoint: Endpoint): boolean;
}

/**
 * Returns how agents connect to the endpoints of a service.
 * @param meshMode `undefined` in a cluster without identities
 */
export function transportRulesOf(
  resources: readonly DeliveredResource[] | undefined,
  meshMode: string | undefined,
): TransportRules {
  const specOf = (wanted: string): string | undefined =>
    resources?.find(({ kind }) => kind === wanted)?.spec;
  const { ofService, isDefault } = deliveredAccess(resources);
  const access = readAccessSpec(ofService);
  const isBackend = specOf(BACKEND_TLS_KIND) !== undefined;
  const isStrict = meshMode !== undefined && (access?.mode ?? meshMode) === "strict";
  return {
    access,
    isClosedByDefault: isDefault,
    isIsolated: specOf(NAMESPACE_ACCESS_KIND) !== undefined,
    isStrict,
    get isGuarded(): boolean {
      return hasGuardedRoute(resources);
    },
    isAllowed: isStrict && !isBackend ? isProtected : undefined,
    isPlaintext: (endpoint) => !isBackend && !isProtected(endpoint),
  };
}

function isProtected(endpoint: Endpoint): boolean {
  return speaksMeshTls(endpoint) || endpoint.address.kind === "unix";
}
