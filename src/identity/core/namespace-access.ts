import { type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";
import type { DeliveredResource } from "../../shared/core/resource.ts";
import {
  ACCESS_KIND,
  type AccessRule,
  type AccessSpec,
  patternsCovering,
  readAccessSpec,
} from "./access-rules.ts";
import { MESH_ACCESS_KIND } from "./mesh-access.ts";

export const NAMESPACE_ACCESS_KIND = "NamespaceAccess";

/** In an isolated namespace, agents receive a service's own Access under this kind. See `withNamespaceAccess`. */
const OWN_ACCESS_KIND = "OwnAccess";

export interface NamespaceException extends Pick<AccessRule, "callers" | "anonymous"> {
  /** The services of the namespace that the callers may reach. Default: all services. */
  readonly services?: readonly string[] | undefined;
}

export interface NamespaceAccessSpec {
  readonly exceptions?: readonly NamespaceException[] | undefined;
}

/**
 * Returns the resources that agents receive for a service of an isolated namespace. The namespace's rule and the
 * service's own Access are delivered separately, so that agents can name the cause of a refusal and can audit. The kind
 * `Access` holds their intersection, for the readers that need only the outcome, such as exports to regions.
 */
export function withNamespaceAccess(
  { exceptions = [] }: NamespaceAccessSpec,
  revision: number,
  key: ServiceKey,
  resources: readonly DeliveredResource[],
): DeliveredResource[] {
  const { namespace, service } = splitServiceKey(key);
  const relevant = exceptions.filter(({ services }) => services?.includes(service) ?? true);
  const boundary: AccessRule = {
    callers: [`${namespace}/*`, ...relevant.flatMap(({ callers = [] }) => callers)],
    anonymous: relevant.some(({ anonymous }) => anonymous === true),
  };
  const own = resources.find(({ kind }) => kind === ACCESS_KIND);
  const combined = intersect(readAccessSpec(own?.spec ?? "{}") ?? { allow: [] }, boundary, key);
  return [
    ...resources.map((one) => (one === own ? { ...one, kind: OWN_ACCESS_KIND } : one)),
    { kind: NAMESPACE_ACCESS_KIND, spec: JSON.stringify({ allow: [boundary] }), revision },
    {
      kind: ACCESS_KIND,
      spec: JSON.stringify(combined),
      revision: Math.max(revision, own?.revision ?? 0),
    },
  ];
}

/** Returns the two Access specs, as JSON, that a request must pass. A spec that does not exist is `{}`. */
export function deliveredAccess(resources: readonly DeliveredResource[] | undefined): {
  readonly ofService: string;
  readonly ofNamespace: string;
  /** Whether the `allow` list in `ofService` is the default of the mesh, because the service has none. */
  readonly isDefault: boolean;
} {
  const specOf = (wanted: string): string | undefined =>
    resources?.find(({ kind }) => kind === wanted)?.spec;
  const ofNamespace = specOf(NAMESPACE_ACCESS_KIND);
  const ofService = specOf(ofNamespace === undefined ? ACCESS_KIND : OWN_ACCESS_KIND);
  return {
    ofService: ofService ?? "{}",
    ofNamespace: ofNamespace ?? "{}",
    isDefault: specOf(MESH_ACCESS_KIND) !== undefined,
  };
}

function intersect(
  { mode, audit, allow }: AccessSpec,
  boundary: AccessRule,
  key: ServiceKey,
): AccessSpec {
  if (allow === undefined || audit === true) return { mode, allow: [boundary] };
  const coveredBy = (wider: AccessRule, { callers = [] }: AccessRule): string[] => {
    const patterns = new Set(wider.callers);
    return callers.filter((caller) =>
      patternsCovering(caller, key).some((one) => patterns.has(one)),
    );
  };
  return {
    mode,
    allow: allow.map((rule) => ({
      ...rule,
      callers: [...new Set([...coveredBy(boundary, rule), ...coveredBy(rule, boundary)])],
      anonymous: rule.anonymous === true && boundary.anonymous === true,
    })),
  };
}
