import {
  ACCESS_KIND,
  BACKEND_TLS_KIND,
  readAccessSpec,
} from "../../../core/identity/access-rules.ts";
import type { Endpoint } from "../../../core/model/endpoint.ts";
import { speaksMeshTls } from "../../../core/model/mesh-tls.ts";
import type { DeliveredResource } from "../../../core/resources/resource.ts";

interface TransportRules {
  readonly access: ReturnType<typeof readAccessSpec>;
  readonly isStrict: boolean;
  /** Whether requests to an endpoint would cross the network without TLS. */
  isPlaintext(endpoint: Endpoint): boolean;
}

/** How agents connect to the endpoints of a service. @param meshMode `undefined` in a cluster without identities */
export function transportRulesOf(
  resources: readonly DeliveredResource[] | undefined,
  meshMode: string | undefined,
): TransportRules {
  const specOf = (wanted: string): string | undefined =>
    resources?.find(({ kind }) => kind === wanted)?.spec;
  const access = readAccessSpec(specOf(ACCESS_KIND) ?? "{}");
  const isBackend = specOf(BACKEND_TLS_KIND) !== undefined;
  return {
    access,
    isStrict: meshMode !== undefined && (access?.mode ?? meshMode) === "strict",
    isPlaintext: (endpoint) =>
      !isBackend && !speaksMeshTls(endpoint) && endpoint.address.kind !== "unix",
  };
}
