import { MeshError } from "./mesh-error.ts";

/** Whether a replica found no such service, be it sure of that or not. */
export function isMissingService(error: unknown): boolean {
  if (!(error instanceof MeshError) || error.detail.info?.["unsureOf"] === "caller") return false;
  return ["SERVICE_NOT_FOUND", "NOT_SYNCED"].includes(error.code);
}

/** A replica cannot judge the caller yet, and so has not looked for the service. */
export function unsureOfCaller(why: string): MeshError {
  return new MeshError("NOT_SYNCED", why, { retryAfterMs: 1_000, info: { unsureOf: "caller" } });
}
