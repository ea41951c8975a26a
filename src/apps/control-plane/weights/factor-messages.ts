import { z } from "zod";
import { MAX_FACTOR, MIN_FACTOR } from "./core/load-factors.ts";

/** An entry is at most 400 bytes, and a NATS message is limited to 1 MB. */
const MAX_ENTRIES = 2_000;

const entry = z.object({
  service: z.string(),
  id: z.string(),
  registrationId: z.string(),
  level: z.number().min(-3).max(3),
  error: z.number(),
  factor: z.number().min(MIN_FACTOR).max(MAX_FACTOR),
  /** The time since the instance was last measured. */
  ageMs: z.number().min(0),
});

export const loadFactorSchema = z.object({
  format: z.literal(1),
  replica: z.string(),
  /** The total number of entries in the round, which may span several messages. */
  count: z.number(),
  entries: z.array(entry),
});

export type LoadFactorEntry = z.infer<typeof entry>;

/** The load controller's state, which the computing replica sends to the other replicas. */
export type LoadFactorMessage = z.infer<typeof loadFactorSchema>;

export function* loadFactorMessages(
  replica: string,
  all: readonly LoadFactorEntry[],
): Iterable<LoadFactorMessage> {
  for (let i = 0; i < all.length; i += MAX_ENTRIES)
    yield { format: 1, replica, count: all.length, entries: all.slice(i, i + MAX_ENTRIES) };
}
