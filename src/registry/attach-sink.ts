import type { LeaseKey } from "./core/registry.ts";

export type SessionNoticeKind = "superseded" | "reattach" | "evicted";

export interface AttachSink {
  notice(lease: LeaseKey, kind: SessionNoticeKind, detail: string): void;
  /** Asks the client to move to another replica. @param moveTo the id of the replica to try first; `""` for any */
  drain(retryAfterMs: number, moveTo: string): void;
  end(): void;
  /** Called when the caller loses a permission that the session needs. Defaults to `end`. */
  revoke?(): void;
  /** Whether the client runs in this process, and so cannot move to another replica. */
  readonly isLocal?: boolean;
}

/** The result of a deregistration. `not-found` and `superseded` mean that the registration had already ended. */
export type DeregisterResult = "removed" | "not-found" | "superseded";
