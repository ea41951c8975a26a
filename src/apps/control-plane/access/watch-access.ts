import type { InFlightReport, ResourceAck } from "../../../core/discovery/update.ts";
import { limitBatch } from "../../../core/model/batch-limit.ts";
import { isInstanceId, serviceKey } from "../../../core/model/names.ts";
import { echo } from "../../../core/model/text.ts";
import { invalidArgument } from "../../../core/model/violations.ts";
import type { ServiceTraffic } from "../../../core/telemetry/traffic-report.ts";
import type { Principal } from "../../../ports/authorizer.ts";
import type { ReplicaAddress } from "../../../ports/destination.ts";
import type {
  SubscriptionRequest,
  WatchHello,
  WatchService,
  WatchSession,
  WatchSink,
} from "../../../ports/watch-service.ts";
import type { WatchSessions } from "../watch/watch-sessions.ts";
import type { Guard } from "./guard.ts";

/** Enough for a UUID. Drains name up to 1,000 agents in one message. */
const MAX_RUN_ID_LENGTH = 64;

/** Watches with access checks. */
export class WatchAccess implements WatchService {
  readonly replicaId: string;
  readonly epoch: number;
  readonly heartbeatIntervalMs: number;
  readonly peers: () => readonly ReplicaAddress[];
  readonly #guard: Guard;
  readonly #watches: WatchSessions;

  constructor(guard: Guard, watches: WatchSessions) {
    this.replicaId = watches.replicaId;
    this.epoch = watches.epoch;
    this.heartbeatIntervalMs = watches.heartbeatIntervalMs;
    this.peers = watches.peers;
    this.#guard = guard;
    this.#watches = watches;
  }

  open(caller: Principal, hello: Omit<WatchHello, "peer">, sink: WatchSink): WatchSession {
    if (!isInstanceId(hello.agentId)) {
      const description = `${echo(hello.agentId)} is not an agent id: 1..128 of letters, digits and . _ : @ -`;
      throw invalidArgument([{ field: "hello.agent_id", description }]);
    }
    const { runId = "" } = hello;
    if (runId !== "" && (runId.length > MAX_RUN_ID_LENGTH || !isInstanceId(runId))) {
      const description = `${echo(runId)} is not a run id: 1..${MAX_RUN_ID_LENGTH} of letters, digits and . _ : @ -`;
      throw invalidArgument([{ field: "hello.run_id", description }]);
    }
    const session = this.#watches.open({ ...hello, peer: caller.peer }, sink);
    return new GuardedWatch(this.#guard, caller, session);
  }
}

class GuardedWatch implements WatchSession {
  readonly #guard: Guard;
  readonly #caller: Principal;
  readonly #session: WatchSession;

  constructor(guard: Guard, caller: Principal, session: WatchSession) {
    this.#guard = guard;
    this.#caller = caller;
    this.#session = session;
  }

  subscribe(requests: readonly SubscriptionRequest[]): readonly SubscriptionRequest[] {
    limitBatch(requests.length, "subscribe.subscriptions");
    for (const { namespace, service } of requests) {
      this.#guard.allow(this.#caller, "watch", serviceKey(namespace, service));
    }
    return this.#session.subscribe(requests);
  }

  subscribeAll(): void {
    this.#guard.allowAll(this.#caller, "watch");
    this.#session.subscribeAll();
  }

  unsubscribe(requests: readonly SubscriptionRequest[]): void {
    this.#session.unsubscribe(requests);
  }

  acknowledge(acks: readonly ResourceAck[]): void {
    this.#session.acknowledge(acks);
  }

  reportInFlight(reports: readonly InFlightReport[]): void {
    this.#session.reportInFlight(reports);
  }

  /** What agents may not watch they cannot send requests to; what they may not register they cannot serve. */
  reportTraffic(traffic: readonly ServiceTraffic[]): void {
    limitBatch(traffic.length, "traffic.services");
    for (const { namespace, service, isServed } of traffic) {
      this.#guard.allow(
        this.#caller,
        isServed ? "register" : "watch",
        serviceKey(namespace, service),
      );
    }
    this.#session.reportTraffic(traffic);
  }

  writable(): void {
    this.#session.writable();
  }

  closed(isGoodbye: boolean): void {
    this.#session.closed(isGoodbye);
  }
}
