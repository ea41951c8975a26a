export const REGION_KIND = "Region";

/** What this cluster shares with the region after which the resource is named. */
export interface RegionSpec {
  readonly export?: readonly string[] | undefined;
  readonly callers?: readonly string[] | undefined;
  readonly failover?: readonly string[] | undefined;
  readonly priority?: number | undefined;
  readonly addresses?: readonly string[] | undefined;
  readonly relay?: string | undefined;
}
