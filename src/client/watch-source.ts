import type {
  InFlightReport,
  ResourceAck,
  ResumeToken,
  WatchUpdate,
} from "../discovery/core/update.ts";
import type { LimitDemand, LimitShares } from "../routing/core/limits/limit-spec.ts";
import type { Locality } from "../shared/core/instance.ts";
import type { MirrorTask } from "../shared/core/mirror-task.ts";
import type { StatusReport } from "../shared/core/status-report.ts";
import type { OriginPosition } from "../shared/core/version-vector.ts";
import type { Destination, ReplicaAddress } from "../shared/grpc/client/destination.ts";
import type { StreamEnd } from "../shared/grpc/stream-end.ts";
import type { AgentTapRequest, AgentTapResponse } from "../telemetry/core/tap/tap.ts";
import type { ServiceTraffic } from "../telemetry/core/traffic-report.ts";

/** The first message of an agent on a Watch stream. */
export interface AgentHello {
  /** The id is stable across reconnects and restarts, and should be unique among the agents. */
  readonly agentId: string;
  /** An id that is unique to each agent process. Without it, drains treat all agents with the same id as one. */
  readonly runId?: string;
  /** Whether the agent sends requests to endpoints. If so, drains wait for it. */
  readonly isDataPlane: boolean;
  /** Whether the agent can call other regions. Only such an agent receives imports. Default: `false`. */
  readonly failsOver?: boolean;
  readonly locality: Locality;
  readonly softwareVersion: string;
  /** The bound `host:port` of the agent's metrics; absent if it serves none. */
  readonly metricsAddress?: string;
  /** Like `metricsAddress`, for the agent's metrics port with mutual TLS. */
  readonly meshMetricsAddress?: string;
  /** For a gateway: its first Route, as `NAMESPACE/NAME`. */
  readonly gatewayRoute?: string;
  /** Present if the agent supports taps. `served` lists the services for which it accepts inbound requests. */
  readonly taps?: { readonly served: readonly string[] } | undefined;
  readonly mirror?: MirrorTask | undefined;
  /** Set by a data plane that honours fewer settings than an agent. */
  readonly program?: "haproxy" | "library" | undefined;
  /** The latest replication positions that the agent received from any replica; absent if it has none. */
  readonly seen?: readonly OriginPosition[];
}

export interface WatchWelcome {
  readonly replicaId: string;
  /** Versions are comparable only within one epoch. */
  readonly epoch: number;
  readonly heartbeatIntervalMs: number;
  /** The replicas known to the server; empty if the server does not list them. */
  readonly replicas: readonly ReplicaAddress[];
}

export type ServiceName = Pick<ServiceSubscription, "namespace" | "service">;

export interface ServiceSubscription {
  readonly namespace: string;
  readonly service: string;
  readonly resume: ResumeToken | undefined;
}

/** Receives the messages of one Watch stream, in order. */
export interface WatchListener {
  welcome(welcome: WatchWelcome): void;
  update(update: WatchUpdate): void;
  /** @param reportSeconds the interval at which the replica wants traffic reports. Default: 1. */
  heartbeat(reportSeconds?: number): void;
  limits?(limits: LimitShares): void;
  tap?(question: AgentTapRequest): void;
  /** Called when the server rejects some subscriptions. The stream stays open. */
  refused?(services: readonly ServiceName[], reason: string): void;
  /** Called when the server is about to end the stream. @param moveTo the id of the replica to try first, if any */
  drain(
    retryAfterMs: number,
    reason: string,
    replicas: readonly ReplicaAddress[],
    moveTo?: string,
  ): void;
  /** The last callback, called exactly once unless the client has called `close`. */
  end(end: StreamEnd): void;
}

/** The agent's side of one Watch stream. Calls after its end have no effect. */
export interface WatchStream {
  /** At most 1,000 subscriptions per call. */
  subscribe(all: boolean, subscriptions: readonly ServiceSubscription[]): void;
  /** At most 1,000 services per call. */
  unsubscribe(services: readonly ServiceName[]): void;
  acknowledge(acks: readonly ResourceAck[]): void;
  reportInFlight(reports: readonly InFlightReport[]): void;
  /** @param sentAtMs the time since the agent opened the stream */
  reportTraffic(traffic: readonly ServiceTraffic[], sentAtMs?: number): void;
  reportDemand?(demands: readonly LimitDemand[]): void;
  reportStatus?(report: StatusReport): void;
  answerTap?(answer: AgentTapResponse): void;
  heartbeat(sequence: number): void;
  /** Announces that this agent sends no more requests, so that drains stop waiting for it. The stream then ends. */
  goodbye(): void;
  close(): void;
}

export interface WatchSource {
  open(destination: Destination, hello: AgentHello, listener: WatchListener): WatchStream;
}
