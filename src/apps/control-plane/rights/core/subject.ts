import type { ServiceKey } from "../../../../shared/core/names.ts";
import { type IdentityRole, parseSpiffeId } from "../../../../shared/core/spiffe-id.ts";

export interface RightsSubject {
  /** The caller's SPIFFE ID, or its name if it has no SPIFFE ID. */
  readonly id: string;
  /** `undefined` for a caller without a mesh identity. */
  readonly role: IdentityRole | undefined;
  /** The names that rules match: `service/NAMESPACE/NAME` for each of its services, `ROLE/NAME`, or `caller/NAME`. */
  readonly names: readonly [string, ...string[]];
  /** The services that the caller's certificate was issued for. */
  readonly services: readonly ServiceKey[];
  /** True for the Kubernetes controller, which has a reader's ID but its own set of rights. */
  readonly isController?: boolean;
}

/** @param joinedFor the services that the caller's certificate lists in addition to its ID */
export function subjectOf(
  trustDomain: string,
  id: string,
  joinedFor: readonly ServiceKey[] = [],
): RightsSubject {
  const parsed = parseSpiffeId(id);
  if (parsed?.trustDomain !== trustDomain)
    return { id, role: undefined, names: [`caller/${id}`], services: [] };
  const { role, name } = parsed;
  if (role !== "service") return { id, role, names: [`${role}/${name}`], services: [] };
  const others = joinedFor.filter((key) => key !== name);
  return {
    id,
    role,
    services: [name as ServiceKey, ...others],
    names: [`service/${name}`, ...others.map((key) => `service/${key}`)],
  };
}

/** Converts a name used in rules, such as `reader/ci`, to a SPIFFE ID or a plain caller name. */
export function ruleNameToIdentity(trustDomain: string, name: string): string {
  const [kind, namespace, service] = name.split("/");
  if (kind === "caller") return name.slice("caller/".length);
  if (kind === "service") return `spiffe://${trustDomain}/ns/${namespace}/svc/${service}`;
  return `spiffe://${trustDomain}/${name}`;
}

/** Whether a pattern matches one of the subject's names, exactly or by prefix if the pattern ends in `/*`. */
export function isNamedBy(patterns: readonly string[], { names }: RightsSubject): boolean {
  return patterns.some((pattern) =>
    pattern.endsWith("/*")
      ? names.some((name) => name.startsWith(pattern.slice(0, -1)))
      : names.includes(pattern),
  );
}
