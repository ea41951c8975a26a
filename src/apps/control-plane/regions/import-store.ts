import type { AgentSnapshotStore } from "../../../client/last-known-good.ts";

/** Saves each region's exports. The cluster id keeps a replacement region from inheriting its predecessor's instances. */
export interface ImportStore {
  open(region: string, clusterId: string): AgentSnapshotStore;
  /** Never throws. */
  remove(region: string, clusterId: string): void;
}
