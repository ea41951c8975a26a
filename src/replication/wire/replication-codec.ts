import type { IncompatibleReplica } from "../core/incompatible-replicas.ts";
import type { ReplicationMessage } from "../core/messages.ts";

export interface ReplicationCodec {
  encode(message: ReplicationMessage): Uint8Array;
  /** Keeps no reference to `bytes`. @returns `undefined` for a corrupt message or a message from another cluster. */
  decode(bytes: Uint8Array): ReplicationMessage | undefined;
  /** The sender, if `bytes` are a heartbeat of this cluster in another version of the protocol. */
  strayOf(bytes: Uint8Array): IncompatibleReplica | undefined;
}
