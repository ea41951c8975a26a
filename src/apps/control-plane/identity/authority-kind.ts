import { z } from "zod";
import type { ResourceKind } from "../resources/kind.ts";

/** Its content is judged by its signature (`io/signed-authority.ts`). */
export const AUTHORITY: ResourceKind = {
  name: "Authority",
  description: "The state of the cluster's certificate authority.",
  schema: z.object({ body: z.string(), signature: z.string() }),
  isForAgents: false,
  scope: "internal",
};
