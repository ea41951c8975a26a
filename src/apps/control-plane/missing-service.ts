import { MeshError } from "../../shared/core/mesh-error.ts";

/** Whether the error means that a replica did not find the service, even if the replica was not yet synced. */
export function isMissingService(error: unknown): boolean {
  if (!(error instanceof MeshError) || error.detail.info?.["unsureOf"] === "caller") return false;
  return ["SERVICE_NOT_FOUND", "NOT_SYNCED"].includes(error.code);
}

/** Returns the error for a replica that cannot verify the caller yet, and so has not looked up the service. */
export function cannotVerifyCallerError(why: string): MeshError {
  return new MeshError("NOT_SYNCED", why, { retryAfterMs: 1_000, info: { unsureOf: "caller" } });
}
