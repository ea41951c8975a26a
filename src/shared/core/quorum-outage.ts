import { MeshError, type MeshErrorDetail } from "./mesh-error.ts";

/** Marks the error of a change that failed because JetStream had no leader. @param mayBeStored NATS may still commit it */
export function outageInfo(mayBeStored: boolean): Pick<MeshErrorDetail, "info"> {
  return { info: { noQuorum: mayBeStored ? "unconfirmed" : "unsent" } };
}

/** Whether a change failed for lack of a JetStream leader, and cannot take effect twice if it is sent again. */
export function isRetriableOutage(error: unknown, isIdempotent: boolean): boolean {
  const outcome = error instanceof MeshError ? error.detail.info?.["noQuorum"] : undefined;
  return outcome === "unsent" || (outcome === "unconfirmed" && isIdempotent);
}
