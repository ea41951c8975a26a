import { z } from "zod";
import {
  MESH_ACCESS_KIND,
  MESH_ACCESS_NAME,
  type MeshAccessSpec,
  withMeshAccess,
} from "../../../identity/core/mesh-access.ts";
import type { ResourceKind } from "../resources/kind.ts";

const schema = z.strictObject({
  default: z.enum(["deny", "audit"]).meta({
    description:
      "What happens to the calls of a service that has no `allow` list. `deny` refuses them, and `audit` only counts and logs them.",
  }),
});

export const MESH_ACCESS: ResourceKind<MeshAccessSpec> = {
  name: MESH_ACCESS_KIND,
  description: "Denies all calls in the mesh that no Access rule allows.",
  schema,
  isForAgents: false,
  scope: "mesh",
  onlyName: MESH_ACCESS_NAME,
  capability: "mesh-access",
  affectsAllServices: true,
  // A spec that this release cannot read denies, because an unknown field may restrict access.
  applyToService: ({ spec, revision }, _, resources) =>
    withMeshAccess(
      schema.safeParse(JSON.parse(spec)).data ?? { default: "deny" },
      revision,
      resources,
    ),
};
