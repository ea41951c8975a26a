/** Every cluster has this Service. */
export const API_SERVICE = "default/kubernetes";

/** As long as a short commit id. */
const UID_CHARACTERS = 8;

/** Marks what a controller writes to Weir, so that two clusters of one mesh do not remove each other's. @param uid of `API_SERVICE` */
export function clusterNameOf(given: string | undefined, uid: string | undefined): string {
  return given ?? uid?.slice(0, UID_CHARACTERS) ?? "kubernetes";
}
