import type {
  handleBidiStreamingCall,
  handleServerStreamingCall,
  handleUnaryCall,
} from "@grpc/grpc-js";
import { MAX_SUBSCRIPTIONS } from "../../discovery/core/subscription.ts";
import type { InFlightReport } from "../../discovery/core/update.ts";
import type {
  SubscriptionRequest,
  WatchService,
  WatchSession,
} from "../../discovery/watch-service.ts";
import { simpleModeFromWire } from "../../discovery/wire/endpoint-list.ts";
import { ackFromWire, resumeTokenFromWire } from "../../discovery/wire/update.ts";
import {
  DiscoveryServiceService,
  type ExplainRequest,
  type ResolveRequest,
  ResolveResponse,
  type Subscribe,
  type WatchEndpointsRequest,
  WatcherRole,
  type WatchHello,
  type WatchRequest,
} from "../../gen/weir/v1/discovery.ts";
import {
  type LimitDemand,
  type LimitShares,
  MAX_DEMANDS,
} from "../../routing/core/limits/limit-spec.ts";
import { checkBatchLimit } from "../../shared/core/batch-limit.ts";
import { sanitizeCapabilities } from "../../shared/core/capabilities.ts";
import { hasMetadata } from "../../shared/core/has-metadata.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { DEFAULT_NAMESPACE, serviceKey } from "../../shared/core/names.ts";
import {
  duplexHandler,
  type OutgoingStream,
  type StreamListener,
  serverStreamHandler,
  unaryHandler,
} from "../../shared/grpc/server/handler.ts";
import type { Principal } from "../../shared/listener/authorizer.ts";
import { encodeEndpoint } from "../../shared/wire/endpoint.ts";
import { defaultsToWire } from "../../shared/wire/instance.ts";
import { localityFromWire, safeIntegerFromWire } from "../../shared/wire/parts.ts";
import { positionsFromWire } from "../../shared/wire/positions.ts";
import type { AgentTapRequest } from "../../telemetry/core/tap/tap.ts";
import { tapRequestToWire, tapResponseFromWire } from "../../telemetry/wire/tap.ts";
import { trafficFromWire } from "../../telemetry/wire/traffic.ts";
import type { RegistryService } from "../registry-service.ts";
import { EndpointsStream } from "./endpoints-stream.ts";
import { encodeExplainResponse } from "./explanation.ts";
import { serviceNameFromWire } from "./lease-keys.ts";
import { alreadyEncoded, encodeLongResponse } from "./long-response.ts";
import { WatchWriter } from "./watch-writer.ts";

/** Responses are already encoded: Watch encodes once for all watchers, and the other methods encode in parts. */
const responseSerialize = alreadyEncoded;
export const discoveryDefinition = {
  watch: { ...DiscoveryServiceService.watch, responseSerialize },
  watchEndpoints: { ...DiscoveryServiceService.watchEndpoints, responseSerialize },
  resolve: { ...DiscoveryServiceService.resolve, responseSerialize },
  explain: { ...DiscoveryServiceService.explain, responseSerialize },
};

/** The field number of `endpoints` in ResolveResponse. */
const ENDPOINTS = 2;

type DiscoveryHandlers = {
  readonly watch: handleBidiStreamingCall<WatchRequest, Uint8Array>;
  readonly watchEndpoints: handleServerStreamingCall<WatchEndpointsRequest, Uint8Array>;
  readonly resolve: handleUnaryCall<ResolveRequest, Buffer>;
  readonly explain: handleUnaryCall<ExplainRequest, Buffer>;
};

export function discoveryHandlers(
  watches: WatchService,
  registry: RegistryService,
): DiscoveryHandlers {
  return {
    watch: duplexHandler((stream, { principal }) => new WatchStream(stream, principal, watches)),
    watchEndpoints: serverStreamHandler(
      (stream, { principal }) => new EndpointsStream(stream, principal, watches),
    ),
    resolve: unaryHandler((request, { principal }) => {
      const { namespace, service } = serviceNameFromWire(request);
      const key = serviceKey(namespace, service);
      const { view, epoch, isComplete } = registry.resolve(principal, key);
      registry.reading({ kind: "resolve", caller: principal }, key)();
      const place = registry.placeOf(principal);
      const endpoints = view
        .endpoints()
        .filter((one) => hasMetadata(one.metadata, request.metadata) && place.reaches(one));
      const head = ResolveResponse.encode({
        service: {
          namespace,
          name: service,
          defaults: view.defaults === undefined ? undefined : defaultsToWire(view.defaults),
          instanceCount: view.size,
          healthyCount: endpoints.filter(({ state }) => state === "healthy").length,
          hasConflictingDefaults: false,
          portProtocols: [],
          resources: [],
          resourcesPosition: undefined,
        },
        endpoints: [],
        epoch: BigInt(epoch),
        version: BigInt(view.version),
        digest: view.digest,
        settled: isComplete,
      });
      return encodeLongResponse(head.finish(), ENDPOINTS, endpoints, encodeEndpoint);
    }),
    explain: unaryHandler((request, { principal }) => {
      const { namespace, service } = serviceNameFromWire(request);
      const state = registry.resolveCallable(principal, serviceKey(namespace, service));
      return encodeExplainResponse(state, request.key, registry);
    }),
  };
}

/** The maximum number of local services that an agent may report, because the replica keeps the list in memory. */
const MAX_SERVED = 100;
const SERVICE_KEY = /^[a-z0-9-]{1,63}\/[a-z0-9-]{1,63}$/;

const LIMIT_KEY = /^[0-9a-z]{0,16}$/;

export class WatchStream extends WatchWriter implements StreamListener<WatchRequest> {
  /**
   * Whether a half-close must be confirmed. True for data plane agents, because drains stop waiting for an agent that
   * half-closes its stream.
   */
  confirmsHalfClose = false;
  readonly #caller: Principal;
  #session: WatchSession | undefined;
  #isGoodbye = false;

  constructor(call: OutgoingStream<Uint8Array>, caller: Principal, watches: WatchService) {
    super(call, watches);
    this.#caller = caller;
  }

  message({ message }: WatchRequest): void {
    const session = this.#session;
    if (message?.$case === "hello") this.#hello(message.value);
    else if (session === undefined) {
      throw new MeshError(
        "PROTOCOL_VIOLATION",
        "the first message of a Watch stream must be `hello`",
      );
    } else if (message !== undefined) this.#obey(session, message);
  }

  writable(): void {
    this.#session?.writable();
  }

  /** A half-close is a clean shutdown, because an agent ends its stream only after it has stopped calling services. */
  halfClosed(): void {
    this.#isGoodbye = true;
    this.end();
  }

  closed(): void {
    this.#session?.closed(this.#isGoodbye);
  }

  limits({ shares, toWatch }: LimitShares): void {
    this.write({ $case: "limits", value: { shares: [...shares], toWatch: [...toWatch] } });
  }

  tap(question: AgentTapRequest): void {
    this.write({ $case: "tap", value: tapRequestToWire(question) });
  }

  refuse(requests: readonly SubscriptionRequest[], reason: string): void {
    const subscriptions = requests.map((request) => ({ ...request, resume: undefined }));
    this.write({ $case: "refused", value: { subscriptions, reason } });
  }

  #hello(hello: WatchHello): void {
    if (this.#session !== undefined) {
      throw new MeshError("PROTOCOL_VIOLATION", "`hello` came twice on one Watch stream");
    }
    const isDataPlane = hello.role === WatcherRole.WATCHER_ROLE_DATA_PLANE;
    // A cancelled stream must not pass for the goodbye of an agent, or of a finished removal.
    this.confirmsHalfClose = isDataPlane || hello.mirror !== undefined;
    if (hello.capabilities.includes("status")) this.sharesStatus = true;
    this.#session = this.watches.open(
      this.#caller,
      {
        agentId: hello.agentId,
        runId: hello.runId,
        isDataPlane,
        locality: localityFromWire(hello.locality),
        softwareVersion: hello.softwareVersion.slice(0, 64),
        capabilities: sanitizeCapabilities(hello.capabilities),
        seen: positionsFromWire(hello.seen),
        metricsAddress: hello.metricsAddress.slice(0, 300),
        meshMetricsAddress: hello.meshMetricsAddress.slice(0, 300),
        gatewayRoute: hello.gatewayRoute.slice(0, 300),
        served: hello.servedServices.slice(0, MAX_SERVED).filter((key) => SERVICE_KEY.test(key)),
        mirror: hello.mirror,
        program: hello.program?.slice(0, 64),
        ...simpleModeFromWire(hello.simple, "hello.simple"),
      },
      this,
    );
    this.welcome();
  }

  /** Heartbeats and unknown messages from newer agents are ignored. */
  #obey(session: WatchSession, message: NonNullable<WatchRequest["message"]>): void {
    if (message.$case === "subscribe") this.#subscribe(session, message.value);
    else if (message.$case === "unsubscribe") {
      session.unsubscribe(requestsFrom(message.value.subscriptions));
    } else if (message.$case === "acknowledge") {
      session.acknowledge(message.value.acks.map(ackFromWire));
    } else if (message.$case === "inFlight") {
      session.reportInFlight(message.value.endpoints.map(withNamespace));
    } else if (message.$case === "applied") {
      const { version, busy } = message.value;
      const name = serviceNameFromWire(message.value, "applied.");
      session.applied({ ...name, version: safeIntegerFromWire(version, "applied.version"), busy });
    } else if (message.$case === "traffic") {
      session.reportTraffic(trafficFromWire(message.value), message.value.sentAtMs);
    } else if (message.$case === "demands") {
      const demands = message.value.demands.slice(0, MAX_DEMANDS) as LimitDemand[];
      session.reportDemand(demands.filter(({ key }) => LIMIT_KEY.test(key)));
    } else if (message.$case === "status") {
      session.reportStatus?.(message.value);
    } else if (message.$case === "tap") session.answerTap(tapResponseFromWire(message.value));
  }

  #subscribe(session: WatchSession, { all, subscriptions }: Subscribe): void {
    checkBatchLimit(subscriptions.length, "subscribe.subscriptions");
    if (all) session.subscribeAll();
    if (subscriptions.length === 0) return;
    const refused = session.subscribe(requestsFrom(subscriptions));
    if (refused.length === 0) return;
    this.refuse(
      refused,
      `a stream may subscribe to ${MAX_SUBSCRIPTIONS} services; subscribe to all instead`,
    );
  }
}

function requestsFrom(subscriptions: Subscribe["subscriptions"]): SubscriptionRequest[] {
  return subscriptions.map((subscription, i) => ({
    ...serviceNameFromWire(subscription, `subscriptions[${i}].`),
    resume: resumeTokenFromWire(subscription.resume),
  }));
}

function withNamespace(report: InFlightReport): InFlightReport {
  return report.namespace === "" ? { ...report, namespace: DEFAULT_NAMESPACE } : report;
}
