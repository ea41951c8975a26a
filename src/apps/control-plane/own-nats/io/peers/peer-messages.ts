import { z } from "zod";
import { isSignedBy, signText } from "../../../../../identity/tls/keys.ts";
import { parseSpkiPublicKey } from "../../../../../identity/tls/sealed-text.ts";

const sender = z.object({
  clusterId: z.string(),
  replicaId: z.string(),
  holder: z.string(),
  memberName: z.string(),
  publicKey: z.string(),
  /** Distinguishes two processes that run on copies of one disk. */
  runId: z.string(),
  lineage: z.object({
    recoveredAtMs: z.number(),
    founder: z.string(),
    hasMoved: z.boolean(),
    version: z.number(),
  }),
});

const common = {
  sender,
  /** The sender's CA state, encrypted for a receiver whose state is older. */
  state: z.string().optional(),
};

const request = z.object({
  ...common,
  nonce: z.string(),
  /** Asks the receiver to check the sender at this address. */
  verifyAddress: z.string().optional(),
});

const response = z.object({
  ...common,
  /** Ties the response to one request, so that it cannot be replayed. */
  requestDigest: z.string(),
  /** The status of the responding replica. Omitted unless that replica knows the requester as a current replica. */
  report: z
    .object({
      openPorts: z.array(z.string()).readonly(),
      fault: z.object({ description: z.string(), fix: z.string() }).optional(),
      wallMs: z.number().optional(),
      natsReason: z.string(),
      unreachable: z
        .array(
          z.object({
            holder: z.string(),
            address: z.string(),
            reason: z.string(),
            isPortOpen: z.boolean().optional(),
          }),
        )
        .readonly(),
    })
    .optional(),
  /** Why the check at `verifyAddress` failed, or `""` if it succeeded. */
  addressFailure: z.string().optional(),
  /**
   * States that the caller is not a listed replica. Signed by the root, because a revoked caller may not know current
   * replica keys.
   */
  unlisted: z
    .object({
      recoveredAtMs: z.number(),
      wasRemoved: z.boolean(),
      roots: z.array(z.object({ cert: z.string(), anchor: z.string(), succession: z.string() })),
      signature: z.string(),
    })
    .optional(),
});

/** The replica that signed a message. Only the public key is proved by the signature. */
export type PeerMessageSender = z.infer<typeof sender>;

/** Fields that are added later must be optional. */
export type PeerRequest = z.infer<typeof request>;

/** Fields that are added later must be optional. */
export type PeerResponse = z.infer<typeof response>;

export interface SignedMessage {
  readonly body: string;
  readonly signature: string;
}

interface Codec<Message> {
  sign(message: Message, key: string): SignedMessage;
  /** Returns `undefined` unless the message is valid and signed by the key that it names. */
  open(signed: SignedMessage): Message | undefined;
}

function codecOf<Message extends { sender: PeerMessageSender }>(
  purpose: string,
  schema: z.ZodType<Message>,
): Codec<Message> {
  return {
    sign(message, key) {
      const body = JSON.stringify(message);
      return { body, signature: signText(key, purpose, body) };
    },
    open({ body, signature }) {
      try {
        const message = schema.parse(JSON.parse(body));
        const signer = String(
          parseSpkiPublicKey(message.sender.publicKey).export({ type: "spki", format: "pem" }),
        );
        return isSignedBy(signer, purpose, body, signature) ? message : undefined;
      } catch {
        return undefined;
      }
    },
  };
}

export const PEER_REQUEST_CODEC: Codec<PeerRequest> = codecOf("peer request", request);

export const PEER_RESPONSE_CODEC: Codec<PeerResponse> = codecOf("peer response", response);
