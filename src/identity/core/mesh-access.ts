import type { DeliveredResource } from "../../shared/core/resource.ts";
import { ACCESS_KIND, type AccessSpec, readAccessSpec } from "./access-rules.ts";

export const MESH_ACCESS_KIND = "MeshAccess";

/** The name of the only MeshAccess, which is in the default namespace. */
export const MESH_ACCESS_NAME = "mesh";

export interface MeshAccessSpec {
  /** What happens to the calls of a service that has no `allow` list. */
  readonly default: "deny" | "audit";
}

/**
 * Returns the resources that agents receive for a service. A service without an `allow` list gets an empty one, which
 * agents of every release enforce. The kind `MeshAccess` only tells agents and commands where that list comes from.
 */
export function withMeshAccess(
  spec: MeshAccessSpec,
  revision: number,
  resources: readonly DeliveredResource[],
): readonly DeliveredResource[] {
  const stored = resources.find(({ kind }) => kind === ACCESS_KIND);
  const own = readAccessSpec(stored?.spec ?? "{}");
  if (own?.allow !== undefined) return resources;
  // An Access that this release cannot read may have no `allow` list, so it must not keep the service open.
  const audit = own !== undefined && (spec.default === "audit" || own.audit === true);
  const closed: AccessSpec = { mode: own?.mode, audit, allow: [] };
  return [
    ...resources.filter((one) => one !== stored),
    { kind: MESH_ACCESS_KIND, spec: JSON.stringify(spec), revision },
    {
      kind: ACCESS_KIND,
      spec: JSON.stringify(closed),
      revision: Math.max(revision, stored?.revision ?? 0),
    },
  ];
}
