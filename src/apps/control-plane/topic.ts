import type { z } from "zod";
import { parseJsonOrUndefined } from "../../shared/core/parse-json.ts";
import type { Bus } from "../../shared/nats/bus.ts";
import type { ClusterSubjects, SubjectKind } from "../../shared/nats/core/subjects.ts";

export interface TopicPeers {
  readonly bus: Bus;
  readonly subjects: ClusterSubjects;
  readonly unreadable?: (kind: SubjectKind) => void;
}

export function jsonBytes(message: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(message));
}

/** @returns `undefined` if the message is malformed or fails the schema */
export function fromJsonBytes<T>(schema: z.ZodType<T>, bytes: Uint8Array): T | undefined {
  return schema.safeParse(parseJsonOrUndefined(new TextDecoder().decode(bytes))).data;
}

/**
 * A JSON topic on which each replica periodically broadcasts soft state. It does nothing on a standalone replica. For
 * compatibility across releases, unknown fields are dropped, and so are messages that fail the schema.
 */
export class BroadcastTopic<Message> {
  readonly #kind: SubjectKind;
  readonly #schema: z.ZodType<Message>;
  readonly #replicaId: string;
  readonly #peers: TopicPeers | undefined;

  constructor(
    kind: SubjectKind,
    schema: z.ZodType<Message>,
    { replicaId, peers }: { readonly replicaId: string; readonly peers?: TopicPeers | undefined },
  ) {
    [this.#kind, this.#schema, this.#replicaId, this.#peers] = [kind, schema, replicaId, peers];
  }

  publish(message: Message): void {
    const peers = this.#peers;
    peers?.bus.publish(peers.subjects.of(this.#kind, this.#replicaId), jsonBytes(message));
  }

  /** @returns a function that unsubscribes */
  subscribe(listener: (message: Message) => void): () => void {
    const peers = this.#peers;
    const subscription = peers?.bus.subscribe(peers.subjects.all(this.#kind), ({ payload }) => {
      const message = fromJsonBytes(this.#schema, payload);
      if (message !== undefined) listener(message);
      // A peer sends an empty message only to test its permission to publish.
      else if (payload.length > 0) peers.unreadable?.(this.#kind);
    });
    return () => subscription?.close();
  }
}
