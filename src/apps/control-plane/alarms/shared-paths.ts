import { z } from "zod";
import type { PathEvidence } from "../../../telemetry/core/health/machine-paths.ts";
import type { LossEvidence } from "../../../telemetry/core/health/packet-losses.ts";

const streak = z.object({
  bad: z.number(),
  total: z.number(),
  badSeconds: z.number(),
  sinceFirstMs: z.number(),
  sinceLastMs: z.number(),
  weight: z.number(),
});

/** What the agents of one replica have seen of a suspect instance. Only that replica knows the agents' machines. */
export const sharedPathSchema: z.ZodType<PathEvidence> = z.object({
  service: z.string(),
  instance: z.string(),
  from: z.string(),
  failed: streak,
  delayed: streak,
  cause: z.string(),
  ejection: z.object({ forMs: z.number(), sinceLastMs: z.number() }).optional(),
});

export const sharedLossSchema: z.ZodType<LossEvidence> = z.object({
  from: z.string(),
  to: z.string(),
  lost: streak,
});
