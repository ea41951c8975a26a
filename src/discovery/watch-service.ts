import type { LimitDemand, LimitShares } from "../routing/core/limits/limit-spec.ts";
import type { Locality, Metadata } from "../shared/core/instance.ts";
import type { MeshError } from "../shared/core/mesh-error.ts";
import type { MirrorTask } from "../shared/core/mirror-task.ts";
import type { StatusReport } from "../shared/core/status-report.ts";
import type { OriginPosition } from "../shared/core/version-vector.ts";
import type { ReplicaAddress } from "../shared/grpc/client/destination.ts";
import type { Principal } from "../shared/listener/authorizer.ts";
import type { AgentTapRequest, AgentTapResponse } from "../telemetry/core/tap/tap.ts";
import type { ServiceTraffic } from "../telemetry/core/traffic-report.ts";
import type { ReaderPlace } from "./core/reader-places.ts";
import type {
  EndpointListAck,
  InFlightReport,
  ResourceAck,
  ResumeToken,
  SimpleList,
} from "./core/update.ts";

/** One version of a service in simple mode. Watchers with the same filter receive the same object. */
export interface ServiceList extends SimpleList {
  /** The same object in successive lists for one filter, which have most endpoints in common. */
  readonly series?: object;
  readonly namespace: string;
  readonly service: string;
  readonly version: number;
}

export interface SimpleMode {
  /** Whether the client has endpoint lists from an earlier stream. Older state must not replace those lists. */
  readonly hasLists: boolean;
  /** Only endpoints with these labels are considered. Default: all. */
  readonly metadata?: Metadata | undefined;
}

/** The server side of a Watch stream, which sends messages to the agent. */
export interface WatchSink {
  /** True if the stream must not be moved to another replica only to balance the load. */
  readonly isPinned?: boolean;
  /** Sends one encoded message. @returns false on back-pressure; send nothing more until `writable`. */
  send(frame: Uint8Array): boolean;
  /** Sends an endpoint list in simple mode. @returns false on back-pressure */
  sendList?(list: ServiceList, positions: readonly OriginPosition[]): boolean;
  /** @param reportSeconds the interval at which the replica wants traffic reports. Default: 1. */
  heartbeat(reportSeconds?: number): void;
  /** Asks the agent to move to another replica. @param moveTo the id of the replica to try first; `""` for any */
  drain(retryAfterMs: number, reason: string, moveTo: string): void;
  limits?(limits: LimitShares): void;
  tap?(question: AgentTapRequest): void;
  /** Notifies the agent of rejected subscriptions. Without this method, a rejection fails the stream. */
  refuse?(requests: readonly SubscriptionRequest[], reason: string): void;
  /** Ends the stream, with status OK unless `error` is given. */
  end(error?: MeshError): void;
}

export interface WatchHello {
  readonly agentId: string;
  /** Unique to each run of the agent; absent or empty if the agent sends none. */
  readonly runId?: string;
  /** Whether the agent sends requests to endpoints, in which case drains wait for it. */
  readonly isDataPlane: boolean;
  readonly locality: Locality;
  readonly softwareVersion: string;
  /** See `shared/core/capabilities`. */
  readonly capabilities?: readonly string[];
  /** The bound `host:port` of the agent's metrics; absent or empty if it serves none. */
  readonly metricsAddress?: string;
  /** Like `metricsAddress`, for the agent's metrics port with mutual TLS. */
  readonly meshMetricsAddress?: string;
  /** For a gateway: its first Route, as `NAMESPACE/NAME`. */
  readonly gatewayRoute?: string;
  /** The services for which the agent accepts inbound requests, as `NAMESPACE/SERVICE`. */
  readonly served?: readonly string[];
  readonly mirror?: MirrorTask | undefined;
  /** Set by a data plane that honours fewer settings than an agent. */
  readonly program?: string | undefined;
  /** The agent's authenticated SPIFFE ID. */
  readonly identity?: string;
  /** The `host:port` that the agent connects from. */
  readonly peer: string;
  /** The latest replication positions that the agent has received; absent or empty if it has none. */
  readonly seen?: readonly OriginPosition[];
  readonly simple?: SimpleMode | undefined;
  /** Selects the loopback addresses in the lists of simple mode. Other clients compare machine tags themselves. */
  readonly place?: ReaderPlace;
}

export interface SubscriptionRequest {
  readonly namespace: string;
  readonly service: string;
  readonly resume: ResumeToken | undefined;
}

/** An open Watch stream. The gRPC handler calls these methods for the agent's messages and for stream events. */
export interface WatchSession {
  /** @returns the requests that were refused because the stream has too many subscriptions. */
  subscribe(requests: readonly SubscriptionRequest[]): readonly SubscriptionRequest[];
  subscribeAll(): void;
  unsubscribe(requests: readonly SubscriptionRequest[]): void;
  acknowledge(acks: readonly ResourceAck[]): void;
  reportInFlight(reports: readonly InFlightReport[]): void;
  /** @throws MeshError PROTOCOL_VIOLATION unless the stream is in simple mode */
  applied(applied: EndpointListAck): void;
  /** @param sentAtMs the time since the agent opened the stream */
  reportTraffic(traffic: readonly ServiceTraffic[], sentAtMs?: number): void;
  reportDemand(demands: readonly LimitDemand[]): void;
  reportStatus?(report: StatusReport): void;
  answerTap(answer: AgentTapResponse): void;
  /** Called when the stream can accept messages again after back-pressure. */
  writable(): void;
  /** Called when the stream has closed. `isGoodbye`: the agent closed it deliberately and sends no more requests. */
  closed(isGoodbye: boolean): void;
}

export interface WatchService {
  readonly replicaId: string;
  readonly epoch: number;
  readonly heartbeatIntervalMs: number;
  /** The replicas that clients may connect to, including this one; empty if no addresses are configured. */
  readonly peers: () => readonly ReplicaAddress[];
  /**
   * Opens a session. Each subscription requires the caller's `watch` permission for the service.
   * @throws MeshError INVALID_ARGUMENT, LIMIT_REACHED or DRAINING.
   */
  open(caller: Principal, hello: Omit<WatchHello, "peer">, sink: WatchSink): WatchSession;
}
