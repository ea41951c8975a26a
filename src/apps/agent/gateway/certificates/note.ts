import { z } from "zod";
import { parseJsonOrUndefined } from "../../../../shared/core/parse-json.ts";
import { ORDER_FAILURE_KINDS } from "./core/turns.ts";

/** A peer's challenge may contain only a token and a key thumbprint in base64url. Source: RFC 8555, 8.1. */
const challenge = z.object({
  token: z.string().regex(/^[\w-]{1,256}$/),
  answer: z.string().regex(/^[\w-]{1,256}\.[\w-]{1,128}$/),
});

/** New fields must be optional, because gateways are upgraded one at a time. */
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
        .object({ kind: z.enum(ORDER_FAILURE_KINDS), count: z.number(), waitMs: z.number() })
        .optional(),
    }),
  ),
  /** The challenges of this gateway's own orders. */
  challenges: z.array(challenge),
  /** The tokens of other gateways' challenges that this gateway serves. */
  serves: z.array(z.string()),
  /** Certificates with their keys, each encrypted for a gateway process that lacks it. */
  parcels: z.array(z.object({ to: z.string(), host: z.string(), sealed: z.string() })),
});

export type GatewayPeerNote = z.infer<typeof schema>;

export type PeerGateway = GatewayPeerNote & { readonly runId: string };

/** @returns `undefined` if the note is invalid */
export function parsePeerNote({
  runId,
  note,
}: {
  runId: string;
  note: string;
}): PeerGateway | undefined {
  const { data } = schema.safeParse(parseJsonOrUndefined(note));
  return data && { ...data, runId };
}
