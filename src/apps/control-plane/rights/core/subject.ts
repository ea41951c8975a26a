import { parseSpiffeId, type Role } from "../../../../core/identity/spiffe-id.ts";
import type { ServiceKey } from "../../../../core/model/names.ts";

/** A caller as rules see it. */
export interface Subject {
  /** Its SPIFFE ID, or the name of a caller without one. */
  readonly id: string;
  /** `undefined` without an identity of the mesh. */
  readonly role: Role | undefined;
  /** What rules call it: `service/NAMESPACE/NAME` for each of its services, `ROLE/NAME`, or `caller/NAME`. */
  readonly names: readonly [string, ...string[]];
  /** Its own services. */
  readonly services: readonly ServiceKey[];
  /** The controller of Kubernetes: a reader by its ID, with rights of its own. */
  readonly isController?: boolean;
}

/** @param joinedFor the services that its certificate names besides its ID */
export function subjectOf(
  trustDomain: string,
  id: string,
  joinedFor: readonly ServiceKey[] = [],
): Subject {
  const parsed = parseSpiffeId(id);
  if (parsed?.trustDomain !== trustDomain)
    return { id, role: undefined, names: [`caller/${id}`], services: [] };
  const { role, name } = parsed;
  if (role !== "service") return { id, role, names: [`${role}/${name}`], services: [] };
  const others = joinedFor.filter((key) => key !== name);
  return {
    ...{ id, role, services: [name as ServiceKey, ...others] },
    names: [`service/${name}`, ...others.map((key) => `service/${key}`)],
  };
}

/** The ID of a name as rules write it. */
export function idOf(trustDomain: string, name: string): string {
  const [kind, namespace, service] = name.split("/");
  if (kind === "caller") return name.slice("caller/".length);
  if (kind === "service") return `spiffe://${trustDomain}/ns/${namespace}/svc/${service}`;
  return `spiffe://${trustDomain}/${name}`;
}

/** A pattern is a name, or ends in `/*` for all names that begin like it. */
export function isNamedBy(patterns: readonly string[], { names }: Subject): boolean {
  return patterns.some((pattern) =>
    pattern.endsWith("/*")
      ? names.some((name) => name.startsWith(pattern.slice(0, -1)))
      : names.includes(pattern),
  );
}
