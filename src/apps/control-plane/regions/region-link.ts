import type { WatchSource } from "../../../client/watch-source.ts";
import type { WatchService } from "../../../discovery/watch-service.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";

/** This replica's authenticated calls to other regions. */
export interface RegionLink {
  /** Identifies the cluster that has joined under this name; `undefined` until one has. */
  clusterIdOf(region: string): string | undefined;
  /** Calls `listener` when a region joins, leaves or is replaced. @returns a function that unsubscribes */
  onChange(listener: () => void): () => void;
  /** Opens streams to the region's `RegionExports.watchesOf`. */
  watchSource(region: string): WatchSource;
  /** Calls the region's `RegionExports.canServe`. Resolves to `false` if the region does not answer within 2 s. */
  canServe(region: string, address: string, service: ServiceKey): Promise<boolean>;
}

/** What this replica offers to a region that the transport has authenticated. */
export interface RegionExports {
  /** Serves only the services that are exported to the region. @throws MeshError if the region is not configured */
  watchesOf(region: string): WatchService;
  /** Whether this replica is certain that the service has an exported instance that accepts requests. */
  canServe(region: string, service: ServiceKey): boolean;
}
