export const MIRROR_KIND = "Mirror";

/** The paths of an external registry to which a mirror copies instances. */
export interface MirrorTask {
  readonly registry: string;
  /** Each service with its path, as `NAMESPACE/SERVICE=PATH`. */
  readonly paths: readonly string[];
}
