/** The IPC messages between the `library` run and its client process. */

export const HTTP_SERVICE = "items";
export const GRPC_SERVICE = "checks";

export type ServiceKind = "http" | "grpc";

export type ClientCommand =
  | { readonly do: "start"; readonly requestsPerSecond: number }
  /** Switches to idempotent requests, because only those can be retried after an instance is killed. */
  | { readonly do: "only-idempotent" }
  | { readonly do: "names" }
  | { readonly do: "finish" };

export interface ClientReport {
  readonly requests: number;
  readonly failed: number;
  /** Descriptions of the first failures. */
  readonly failures: readonly string[];
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The library's in-flight count after the last response. A value above 0 is a leak. */
  readonly leftInFlight: number;
}

export type ClientAnswer =
  | { readonly is: "names"; readonly names: readonly string[] }
  | { readonly is: "report"; readonly report: ClientReport };
