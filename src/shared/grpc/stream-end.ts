import type { MeshError } from "../core/mesh-error.ts";

export interface StreamEnd {
  /** A gRPC status code; 0 when the server ended the stream normally. */
  readonly code: number;
  /** `ErrorInfo.reason`, or `""`. */
  readonly reason: string;
  readonly message: string;
  /** From the server's `RetryInfo`; `undefined` without one. */
  readonly retryAfterMs: number | undefined;
  /** The failure as the CLI reports it, with the address and a fix. */
  readonly error?: MeshError | undefined;
}
