import { quoteUntrusted } from "../../shared/core/text.ts";
import { DEAD_AFTER_MS } from "./membership.ts";

/** A replica on this cluster's subjects that speaks another version of the protocol. */
export interface IncompatibleReplica {
  readonly replicaId: string;
  readonly protocolVersion: number;
}

/** The limit on tracked incompatible replicas, above any real cluster size. Further ids are ignored as noise. */
const MAX_STRAYS = 100;

/** Tracks running replicas with an incompatible protocol. A silent replica stays listed until its clients have moved. */
export class IncompatibleReplicas {
  readonly #heard = new Map<
    string,
    { readonly stray: IncompatibleReplica; readonly atMs: number }
  >();

  /** @returns whether the replica was newly added */
  heard(stray: IncompatibleReplica, nowMs: number): boolean {
    this.#forget(nowMs);
    const isNew = !this.#heard.has(stray.replicaId);
    if (isNew && this.#heard.size >= MAX_STRAYS) return false;
    this.#heard.set(stray.replicaId, { stray, atMs: nowMs });
    return isNew;
  }

  list(nowMs: number): IncompatibleReplica[] {
    this.#forget(nowMs);
    return Array.from(this.#heard.values(), ({ stray }) => stray);
  }

  #forget(nowMs: number): void {
    for (const [id, { atMs }] of this.#heard)
      if (nowMs - atMs >= DEAD_AFTER_MS) this.#heard.delete(id);
  }
}

export function describeIncompatibleReplica({
  replicaId,
  protocolVersion,
}: IncompatibleReplica): string {
  return `the replica ${quoteUntrusted(replicaId)} speaks version ${protocolVersion} of the replication protocol and is ignored: its instances and agents are unknown here. Upgrade it, stop it, or give it another --cluster`;
}
