import { z } from "zod";
import { parseJsonOrUndefined } from "../../../shared/core/parse-json.ts";
import type { WorkerGroup } from "./worker-group.ts";

const portSchema = z.object({
  name: z.string(),
  port: z.int().min(0).max(65_535),
  protocol: z.string(),
});

const workerSchema = z.object({
  id: z.string(),
  pid: z.int().positive(),
  seenAtMs: z.number(),
  phase: z.enum(["joining", "serving", "leaving"]),
  problem: z.string().optional(),
  inboundPorts: z.array(portSchema).optional(),
});

const registrationSchema = z.object({
  registrationId: z.string(),
  generation: z.int().nonnegative(),
  status: z.string(),
  detail: z.string(),
  reason: z.string(),
  isAnnounced: z.boolean(),
  leaseToken: z.array(z.int()),
});

const groupSchema = z.object({
  workers: z.array(workerSchema),
  holder: z.string().optional(),
  registration: registrationSchema.optional(),
});

/** Keeps the fields that a newer release has added. @returns `undefined` if the text is damaged or has another format */
export function parseWorkerGroup(text: string): WorkerGroup | undefined {
  const group = parseJsonOrUndefined(text);
  return groupSchema.safeParse(group).success ? (group as WorkerGroup) : undefined;
}
