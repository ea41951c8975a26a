import { z } from "zod";
import type { ResourceKind } from "../resources/kind.ts";

/** Its content is judged by its signature, which needs the fields exactly as they were written. */
export const AUTHORITY: ResourceKind = {
  name: "Authority",
  description: "The state of the cluster's certificate authority.",
  schema: z.object({ authority: z.unknown(), signature: z.string() }),
  isForAgents: false,
  scope: "internal",
};
