import { MeshError, type MeshErrorDetail } from "./mesh-error.ts";

/** Builds error details for a write without a JetStream leader. @param mayBeStored whether the write may commit */
export function noQuorumErrorDetail(mayBeStored: boolean): Pick<MeshErrorDetail, "info"> {
  return { info: { noQuorum: mayBeStored ? "unconfirmed" : "unsent" } };
}

/** Whether a write failed for lack of a JetStream leader, and is safe to send again. */
export function isRetriableOutage(error: unknown, isIdempotent: boolean): boolean {
  const outcome = error instanceof MeshError ? error.detail.info?.["noQuorum"] : undefined;
  return outcome === "unsent" || (outcome === "unconfirmed" && isIdempotent);
}
