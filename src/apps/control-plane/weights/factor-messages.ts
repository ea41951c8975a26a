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

const schema = z.object({
  format: z.literal(1),
  replica: z.string(),
  /** Of the whole round, which may take several messages. */
  count: z.number(),
  entries: z.array(entry),
});

export type FactorEntry = z.infer<typeof entry>;

/** The state of the controller, as the replica that runs it sends it to the others. */
export type FactorMessage = z.infer<typeof schema>;

export function* encodeFactors(replica: string, all: readonly FactorEntry[]): Iterable<Uint8Array> {
  for (let i = 0; i < all.length; i += MAX_ENTRIES) {
    const entries = all.slice(i, i + MAX_ENTRIES);
    const message: FactorMessage = { format: 1, replica, count: all.length, entries };
    yield new TextEncoder().encode(JSON.stringify(message));
  }
}

/** @returns `undefined` for a damaged message, or one of another format. */
export function decodeFactors(bytes: Uint8Array): FactorMessage | undefined {
  try {
    return schema.safeParse(JSON.parse(new TextDecoder().decode(bytes))).data;
  } catch {
    return undefined;
  }
}
