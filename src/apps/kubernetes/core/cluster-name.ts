/** The API server's own Service, which every cluster has. */
export const API_SERVER_SERVICE = "default/kubernetes";

/** The number of UID characters in a default cluster name, as in a short commit id. */
const UID_CHARACTERS = 8;

/**
 * The name that tags a controller's writes to Weir, so that two clusters in one mesh do not delete each other's
 * entries. @param uid the UID of `API_SERVER_SERVICE`
 */
export function clusterNameOf(given: string | undefined, uid: string | undefined): string {
  return given ?? uid?.slice(0, UID_CHARACTERS) ?? "kubernetes";
}
