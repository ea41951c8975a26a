import { z } from "zod";
import { MIRROR_KIND, MIRROR_PATH, type MirrorSpec } from "../../../shared/core/mirror-task.ts";
import type { ResourceKind } from "../resources/kind.ts";

/** A resource is named after its external registry, and covers the services of its namespace. */
export const MIRROR: ResourceKind<MirrorSpec> = {
  name: MIRROR_KIND,
  description:
    "The paths of an external registry that may list Weir's instances. Drains wait for a mirror of each path.",
  schema: z.strictObject({
    paths: z
      .array(z.string().regex(MIRROR_PATH, { error: "is not SERVICE=PATH" }))
      .meta({ description: "Each service with its path, as SERVICE=PATH." }),
  }),
  isForAgents: false,
  scope: "mesh",
  writtenBy: "weir mirror",
};
