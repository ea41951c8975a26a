import { z } from "zod";
import { FAILURE_KINDS } from "./core/turns.ts";

/** A token and a key's thumbprint, both in base64url: no other text is served for another gateway. Source: RFC 8555, 8.1. */
const challenge = z.object({
  token: z.string().regex(/^[\w-]{1,256}$/),
  answer: z.string().regex(/^[\w-]{1,256}\.[\w-]{1,128}$/),
});

/** Gateways are upgraded one at a time, so it may only get optional fields. */
const schema = z.object({
  directory: z.string(),
  publicKey: z.string(),
  hosts: z.array(
    z.object({
      host: z.string(),
      validFromMs: z.number(),
      claim: z.enum(["wanted", "ordering"]).optional(),
      resumes: z.boolean().optional(),
      failure: z
        .object({ kind: z.enum(FAILURE_KINDS), count: z.number(), waitMs: z.number() })
        .optional(),
    }),
  ),
  /** Of its own orders. */
  challenges: z.array(challenge),
  /** The tokens of the others that it serves. */
  serves: z.array(z.string()),
  /** Certificates with their keys, each sealed for the run that lacks it. */
  parcels: z.array(z.object({ to: z.string(), host: z.string(), sealed: z.string() })),
});

/** What a gateway tells the others that serve its Route. */
export type Note = z.infer<typeof schema>;

export type Peer = Note & { readonly runId: string };

/** @returns `undefined` for a text that is no note */
export function peerOf({ runId, note }: { runId: string; note: string }): Peer | undefined {
  try {
    return { ...schema.parse(JSON.parse(note)), runId };
  } catch {
    return undefined;
  }
}
