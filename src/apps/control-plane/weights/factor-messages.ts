import { z } from "zod";
import { MAX_FACTOR, MIN_FACTOR } from "./core/load-factors.ts";

/** An entry takes at most 400 bytes, and a message of NATS a megabyte. */
const MAX_ENTRIES = 2_000;

const entry = z.object({
  service: z.string(),
  id: z.string(),
  registrationId: z.string(),
  level: z.number().min(-3).max(3),
  error: z.number(),
  factor: z.number().min(MIN_FACTOR).max(MAX_FACTOR),
  /** Since its last measurement. */
  ageMs: z.number().min(0),
});

export const factorSchema = z.object({
  format: z.literal(1),
  replica: z.string(),
  /** Of the whole round, which may take several messages. */
  count: z.number(),
  entries: z.array(entry),
});

export type FactorEntry = z.infer<typeof entry>;

/** The state of the controller, as the replica that runs it sends it to the others. */
export type FactorMessage = z.infer<typeof factorSchema>;

export function* factorMessages(
  replica: string,
  all: readonly FactorEntry[],
): Iterable<FactorMessage> {
  for (let i = 0; i < all.length; i += MAX_ENTRIES)
    yield { format: 1, replica, count: all.length, entries: all.slice(i, i + MAX_ENTRIES) };
}
