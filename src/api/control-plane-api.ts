import type { DrainBlockReason } from "../discovery/core/drain-state/blocker.ts";
import type { UnaryApi } from "../shared/grpc/unary-api.ts";
import type { GRPC_SERVICES } from "./services.ts";

type Services = typeof GRPC_SERVICES;

export type ServiceApis = {
  readonly [Name in keyof Services]: UnaryApi<
    Services[Name]["definition"],
    Services[Name]["methods"]
  >;
};

/**
 * The unary calls of the control plane, by service; `proto/weir/v1` documents them. Every method rejects with a MeshError
 * whose message says what to do; `UNREACHABLE` when no connection is possible, `TIMEOUT` when no response arrives.
 */
export interface ControlPlaneApi extends ServiceApis {
  /** Closes the connection; pending calls reject. */
  close(): void;
}

/** A client for some of the control plane's services. */
export type PartialApi<Name extends keyof ServiceApis> = Pick<ControlPlaneApi, Name | "close">;

export type ApiResponse<
  Service extends keyof ServiceApis,
  Method extends keyof ServiceApis[Service],
> = ServiceApis[Service][Method] extends (request: never) => Promise<infer Response>
  ? Response
  : never;

export type ServiceSummary = ApiResponse<"registry", "listServices">["services"][number];

export type InstanceListing = ApiResponse<"registry", "listInstances">["instances"][number];

/** The response of `drain`. Declared explicitly so that protocol changes cannot silently alter the library's API. */
export interface DrainReport {
  readonly outcome: "safe" | "deadline";
  readonly pending: readonly DrainBlocker[];
  readonly waitedMs: number;
  readonly agentCount: number;
}

export interface DrainBlocker {
  readonly agentId: string;
  readonly reason: PendingReason;
  readonly detail: string;
  /** For a client that may still use a cached list, the time until the drain stops waiting for that client. */
  readonly remainingMs?: number | undefined;
}

export type PendingReason = DrainBlockReason | "unknown";

/** An agent and the replica that it is connected to. */
export type AgentSummary = ApiResponse<"admin", "listAgents">["agents"][number];

export type ServerStatusResponse = ApiResponse<"admin", "getStatus">;
