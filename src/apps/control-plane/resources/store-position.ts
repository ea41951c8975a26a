/** Adds the shared resource store to version vectors, so that a client never reads older weights than before. */
import { type OriginPosition, RESOURCES_REPLICA_ID } from "../../../shared/core/version-vector.ts";
import type { ResourceStore } from "./resource-store.ts";

/** Returns the store's entry for a version vector; empty until the replica has a copy of a shared store. */
export function storePositions({ shared, history }: ResourceStore): OriginPosition[] {
  if (shared === undefined || shared.identity === 0) return [];
  return [
    { replicaId: RESOURCES_REPLICA_ID, epoch: shared.identity, sequence: history.lastRevision },
  ];
}

/** Whether the replica has the resources that a client has seen. Revisions of different stores cannot be compared. */
export function hasSeenPosition({ shared, history }: ResourceStore, seen: OriginPosition): boolean {
  if (shared === undefined || seen.sequence === 0) return true;
  return shared.identity === seen.epoch ? history.lastRevision >= seen.sequence : shared.wasRead;
}
