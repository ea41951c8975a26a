import type { Endpoint } from "../shared/core/endpoint.ts";
import type { WatchUpdate } from "./core/update.ts";

/** Encodes an update as one stream message, shared by all watchers. */
export interface UpdateEncoder {
  encode(update: WatchUpdate): Uint8Array;
  /** Encoded size of one endpoint in bytes, to split snapshots into chunks. */
  sizeOf(endpoint: Endpoint): number;
}
