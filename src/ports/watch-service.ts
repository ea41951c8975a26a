import type { EndpointList } from "../core/discovery/endpoint-list.ts";
import type {
  InFlightReport,
  ListApplied,
  ResourceAck,
  ResumeToken,
} from "../core/discovery/update.ts";
import type { LimitDemand, LimitShares } from "../core/limits/limit-spec.ts";
import type { Locality, Metadata } from "../core/model/instance.ts";
import type { MeshError } from "../core/model/mesh-error.ts";
import type { OriginPosition } from "../core/model/version-vector.ts";
import type { TapAnswer, TapQuestion } from "../core/tap/tap.ts";
import type { ServiceTraffic } from "../core/telemetry/traffic-report.ts";
import type { Principal } from "./authorizer.ts";
import type { ReplicaAddress } from "./destination.ts";

/** One version of a service in simple mode. Watchers without a filter receive the same object. */
export interface ServiceList extends EndpointList {
  readonly namespace: string;
  readonly service: string;
  readonly version: number;
}

/** The options of a stream in simple mode. */
export interface SimpleMode {
  /** Whether the client has lists from an earlier stream, which older state must not replace. */
  readonly hasLists: boolean;
  /** Only endpoints with these labels are considered. Default: all. */
  readonly metadata?: Metadata | undefined;
}

/** The server's end of a Watch stream, as the hub writes to it. */
export interface WatchSink {
  /** True if the stream must not be moved to another replica only to balance the load. */
  readonly isPinned?: boolean;
  /** Sends one prepared message. @returns false on back-pressure: nothing more until `writable`. */
  send(frame: Uint8Array): boolean;
  /** Sends a list in simple mode. @returns as `send` */
  sendList?(list: ServiceList, positions: readonly OriginPosition[]): boolean;
  /** @param reportSeconds the interval at which the replica wants traffic reports. Default: 1. */
  heartbeat(reportSeconds?: number): void;
  /** Asks the agent to go elsewhere. @param moveTo the id of the replica to try first; `""` for any */
  drain(retryAfterMs: number, reason: string, moveTo: string): void;
  limits?(limits: LimitShares): void;
  tap?(question: TapQuestion): void;
  /** Tells the agent that it gets nothing about these services. Without this method, a refusal fails the stream. */
  refuse?(requests: readonly SubscriptionRequest[], reason: string): void;
  /** Ends the stream; without an error with status OK. */
  end(error?: MeshError): void;
}

/** An agent as it introduced itself. */
export interface WatchHello {
  readonly agentId: string;
  /** Different for each run of the agent; left out or empty when it does not say. */
  readonly runId?: string;
  /** Sends requests to endpoints, so that drains wait for it. */
  readonly isDataPlane: boolean;
  readonly locality: Locality;
  readonly softwareVersion: string;
  /** See `core/model/capabilities`; left out or empty for an agent of 0.1. */
  readonly capabilities?: readonly string[];
  /** Where its metrics are, `host:port` as bound; left out or empty when it has none. */
  readonly metricsAddress?: string;
  /** The same for its port with mutual TLS. */
  readonly meshMetricsAddress?: string;
  /** For a gateway: its first Route, as `NAMESPACE/NAME`. */
  readonly gatewayRoute?: string;
  /** The services whose requests it receives for local instances, as `NAMESPACE/SERVICE`. */
  readonly served?: readonly string[];
  /** Its SPIFFE ID, as the guard knows it. */
  readonly identity?: string;
  /** `host:port` that it connects from. */
  readonly peer: string;
  /** The newest positions that it was told; left out or empty when it was told none. */
  readonly seen?: readonly OriginPosition[];
  readonly simple?: SimpleMode | undefined;
}

export interface SubscriptionRequest {
  readonly namespace: string;
  readonly service: string;
  readonly resume: ResumeToken | undefined;
}

/** One open stream, as the gRPC handler drives it. */
export interface WatchSession {
  /** @returns the requests that were refused because the stream has too many subscriptions. */
  subscribe(requests: readonly SubscriptionRequest[]): readonly SubscriptionRequest[];
  subscribeAll(): void;
  unsubscribe(requests: readonly SubscriptionRequest[]): void;
  acknowledge(acks: readonly ResourceAck[]): void;
  reportInFlight(reports: readonly InFlightReport[]): void;
  /** @throws MeshError PROTOCOL_VIOLATION unless the stream is in simple mode */
  applied(applied: ListApplied): void;
  reportTraffic(traffic: readonly ServiceTraffic[]): void;
  reportDemand(demands: readonly LimitDemand[]): void;
  answerTap(answer: TapAnswer): void;
  /** The stream takes messages again. */
  writable(): void;
  /** The stream is gone. `isGoodbye` when the agent ended it deliberately and sends no more requests. */
  closed(isGoodbye: boolean): void;
}

/** What the Watch handler needs of the program. */
export interface WatchService {
  readonly replicaId: string;
  readonly epoch: number;
  readonly heartbeatIntervalMs: number;
  /** The replicas that clients may go to, this one included; empty when no addresses are configured. */
  readonly peers: () => readonly ReplicaAddress[];
  /**
   * What the session subscribes to needs the caller's right to watch it.
   * @throws MeshError INVALID_ARGUMENT, LIMIT_REACHED or DRAINING.
   */
  open(caller: Principal, hello: Omit<WatchHello, "peer">, sink: WatchSink): WatchSession;
}
