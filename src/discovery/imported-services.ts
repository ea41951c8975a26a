import type { ServiceKey } from "../shared/core/names.ts";
import type { DiscoveryForFollowers } from "./follower.ts";

/** The services of other regions. They are kept apart from the local services, so that no client sees one by accident. */
export interface ImportedServices {
  readonly published: Pick<DiscoveryForFollowers, "follow" | "views" | "find" | "hold" | "release">;
  /** Whether the name stands for a service of another region, which need not exist. */
  covers(key: ServiceKey): boolean;
  /** Whether the region is connected, and has confirmed the published state of this service. */
  isCurrent(key: ServiceKey): boolean;
  /** Calls `listener` after `covers` has changed for any name, or `isCurrent` has become true. */
  onChange(listener: () => void): void;
}
