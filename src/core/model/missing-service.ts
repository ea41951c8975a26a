import { MeshError } from "./mesh-error.ts";

/** Whether a replica found no such service, be it sure of that or not. */
export function isMissingService(error: unknown): boolean {
  return error instanceof MeshError && ["SERVICE_NOT_FOUND", "NOT_SYNCED"].includes(error.code);
}
