import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { noQuorumErrorDetail } from "../../../../shared/core/quorum-outage.ts";

/** A write that failed but may have been stored. `previous` is the key's last revision before the write. */
export interface UncertainWrite {
  previous?: number;
  /** Set as soon as an attempt sends the change. */
  wasSent?: boolean;
}

/** An attempt's error must not suggest that nothing has changed, if NATS may have stored an earlier attempt. */
export function withDoubt(error: MeshError, { previous }: UncertainWrite): MeshError {
  if (previous === undefined) return error;
  const message = `${error.message}. NATS did not confirm an earlier attempt, so read the resource before you try again`;
  return new MeshError(error.code, message, { ...error.detail, cause: error });
}

/** NATS answers again, so other writes are unaffected. The detail lets a caller repeat its request with the same id. */
export function overtakenError(): MeshError {
  const detail = { retryAfterMs: 1_000, ...noQuorumErrorDetail(true) };
  return new MeshError("STORAGE_FAILED", "another change came first", detail);
}
