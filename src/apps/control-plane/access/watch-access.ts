import { agentRunKey } from "../../../discovery/core/drain-state/agent-run.ts";
import type {
  EndpointListAck,
  InFlightReport,
  ResourceAck,
} from "../../../discovery/core/update.ts";
import type { WatchSessions } from "../../../discovery/watch/watch-sessions.ts";
import type {
  SubscriptionRequest,
  WatchHello,
  WatchService,
  WatchSession,
  WatchSink,
} from "../../../discovery/watch-service.ts";
import type { LimitDemand } from "../../../routing/core/limits/limit-spec.ts";
import { checkBatchLimit } from "../../../shared/core/batch-limit.ts";
import { isAgentTooOld } from "../../../shared/core/capabilities.ts";
import { hash64 } from "../../../shared/core/hash.ts";
import { isInstanceId, isName, type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import { parseSpiffeId } from "../../../shared/core/spiffe-id.ts";
import { type StatusReport, sanitizeStatus } from "../../../shared/core/status-report.ts";
import { quoteUntrusted } from "../../../shared/core/text.ts";
import { invalidArgument } from "../../../shared/core/violations.ts";
import type { ReplicaAddress } from "../../../shared/grpc/client/destination.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { ReplicaDropCounter } from "../../../shared/log/drop-counter.ts";
import type { AgentTapResponse } from "../../../telemetry/core/tap/tap.ts";
import {
  asPossibleSources,
  type InboundTraffic,
  type ServiceTraffic,
} from "../../../telemetry/core/traffic-report.ts";
import { type MirrorRecords, parseMirrorTask } from "../mirrors/mirror-records.ts";
import { WatchAccessDecisions } from "../rights/decisions.ts";
import type { Guard } from "../rights/guard.ts";
import type { StatusInbox, StatusReports } from "../status/status-reports.ts";

/** Long enough for a UUID. The length is limited because a drain message lists up to 1,000 agents. */
const MAX_RUN_ID_LENGTH = 64;

export interface WatchAccessOptions {
  readonly watches: WatchSessions;
  readonly statusReports: StatusReports;
  readonly drops: ReplicaDropCounter;
  readonly mirrors: MirrorRecords;
}

export class WatchAccess implements WatchService {
  readonly replicaId: string;
  readonly epoch: number;
  readonly heartbeatIntervalMs: number;
  readonly peers: () => readonly ReplicaAddress[];
  readonly #guard: Guard;
  readonly #watches: WatchSessions;
  readonly #statusReports: StatusReports;
  readonly #drops: ReplicaDropCounter;
  readonly #mirrors: MirrorRecords;

  constructor(guard: Guard, { watches, statusReports, drops, mirrors }: WatchAccessOptions) {
    this.#mirrors = mirrors;
    this.#drops = drops;
    this.replicaId = watches.replicaId;
    this.epoch = watches.epoch;
    this.heartbeatIntervalMs = watches.heartbeatIntervalMs;
    this.peers = watches.peers;
    this.#guard = guard;
    this.#watches = watches;
    this.#statusReports = statusReports;
  }

  open(caller: Principal, hello: Omit<WatchHello, "peer">, sink: WatchSink): WatchSession {
    checkHello(hello);
    const { runId = "" } = hello;
    const paths = hello.mirror ? parseMirrorTask(hello.mirror) : [];
    this.#guard.checkResources();
    const profile = this.#guard.rights.rules?.profileOf(caller);
    // Drains identify an agent by its run id. Adding the caller's identity to the id prevents another identity from
    // impersonating a disconnected agent at any replica.
    const bound = profile?.role && {
      runId: `${runId}@${hash64(profile.id).toString(36)}`,
      identity: profile.id,
    };
    const mayServe = (key: string) => this.#guard.may(caller, "register", key as ServiceKey);
    const served = hello.served?.filter(mayServe) ?? [];
    const from = { peer: caller.peer, place: this.#guard.places.of(caller.peer) };
    const open = () => this.#watches.open({ ...hello, ...bound, served, ...from }, sink);
    const inbox = this.#statusReports.open(hello.agentId, bound ? bound.runId : runId);
    const onForbidden = (service: string): void =>
      this.#drops.add("forbidden_report", 1, "their agent lacks the rights for the service", {
        agent: hello.agentId,
        service: quoteUntrusted(service),
      });
    const watch = new GuardedWatch(this.#guard, caller, sink, { inbox, onForbidden }, open);
    for (const { service } of paths) if (!mayServe(service)) onForbidden(service);
    const allowed = paths.filter(({ service }) => mayServe(service));
    if (allowed.length === 0) return watch;
    watch.onClosed = hello.isDataPlane
      ? this.#mirrors.connected(agentRunKey(hello.agentId, bound ? bound.runId : runId), allowed)
      : (isGoodbye) => this.#mirrors.removed(isGoodbye ? allowed : []);
    return watch;
  }
}

/** @throws MeshError INVALID_ARGUMENT */
function checkHello(hello: Omit<WatchHello, "peer">): void {
  if (!isInstanceId(hello.agentId)) {
    const description = `${quoteUntrusted(hello.agentId)} is not an agent id: 1..128 of letters, digits and . _ : @ -`;
    throw invalidArgument([{ field: "hello.agent_id", description }]);
  }
  const { runId = "" } = hello;
  if (runId !== "" && (runId.length > MAX_RUN_ID_LENGTH || !isInstanceId(runId))) {
    const description = `${quoteUntrusted(runId)} is not a run id: 1..${MAX_RUN_ID_LENGTH} of letters, digits and . _ : @ -`;
    throw invalidArgument([{ field: "hello.run_id", description }]);
  }
  if (isAgentTooOld(hello.capabilities ?? [])) {
    const description = "this agent could skip the guards of a Route; upgrade it to 0.4.0 or newer";
    throw invalidArgument([{ field: "hello.capabilities", description }]);
  }
}

class GuardedWatch implements WatchSession {
  onClosed: ((isGoodbye: boolean) => void) | undefined;
  readonly #guard: Guard;
  readonly #caller: Principal;
  readonly #sink: WatchSink;
  readonly #inbox: StatusInbox;
  readonly #onForbidden: (service: string) => void;
  readonly #session: WatchSession;
  readonly #release: () => void;
  readonly #decisions: WatchAccessDecisions;

  constructor(
    guard: Guard,
    caller: Principal,
    sink: WatchSink,
    reports: { readonly inbox: StatusInbox; readonly onForbidden: (service: string) => void },
    open: () => WatchSession,
  ) {
    this.#guard = guard;
    this.#caller = caller;
    this.#sink = sink;
    this.#inbox = reports.inbox;
    this.#onForbidden = reports.onForbidden;
    this.#decisions = new WatchAccessDecisions(guard, caller, (error) => sink.end(error));
    [this.#session, this.#release] = guard.hold(this.#decisions, open);
  }

  /**
   * Rejects only the forbidden services and keeps the stream open, because agents subscribe to any service that their
   * clients request.
   */
  subscribe(requests: readonly SubscriptionRequest[]): readonly SubscriptionRequest[] {
    checkBatchLimit(requests.length, "subscribe.subscriptions");
    const allowed = requests.filter((request) => {
      const refusal = this.#decisions.refusal(serviceKey(request.namespace, request.service));
      if (refusal === undefined) return true;
      if (this.#guard.rights.rules === undefined || !this.#sink.refuse) throw refusal;
      this.#sink.refuse([request], refusal.message);
      return false;
    });
    return this.#session.subscribe(allowed);
  }

  subscribeAll(): void {
    const refusal = this.#decisions.refusal("*/*" as ServiceKey);
    if (refusal !== undefined) throw refusal;
    this.#session.subscribeAll();
  }

  unsubscribe(requests: readonly SubscriptionRequest[]): void {
    for (const { namespace, service } of requests)
      this.#decisions.forget(serviceKey(namespace, service));
    this.#session.unsubscribe(requests);
  }

  acknowledge(acks: readonly ResourceAck[]): void {
    this.#session.acknowledge(acks);
  }

  reportInFlight(reports: readonly InFlightReport[]): void {
    this.#session.reportInFlight(reports);
  }

  applied(applied: EndpointListAck): void {
    this.#session.applied(applied);
  }

  /**
   * Accepts reports of outbound traffic only for services that the agent may watch, and of inbound traffic only for
   * services that the agent may register.
   */
  reportTraffic(traffic: readonly ServiceTraffic[], sentAtMs?: number): void {
    checkBatchLimit(traffic.length, "traffic.services");
    const allowed = traffic.filter((one) => {
      const key = serviceKey(one.namespace, one.service);
      const isServed = one.isServed && !(this.#guard.isExternal(key) && this.#isOwnCall(one));
      const refusal = this.#guard.refusal(this.#caller, isServed ? "register" : "watch", key);
      if (refusal !== undefined) this.#onForbidden(key);
      if (refusal !== undefined && this.#guard.rights.rules === undefined) throw refusal;
      return refusal === undefined;
    });
    this.#session.reportTraffic(
      allowed.map((one) => this.#withOwnSource(one)),
      sentAtMs,
    );
  }

  /** The caller of an external service enforces its access rules, and may report their results for itself only. */
  #isOwnCall({ callers, endpoints, requests }: InboundTraffic): boolean {
    const { name, services = [] } = this.#caller;
    const isOwn = (id: string): boolean =>
      id === name || services.some((one) => one === parseSpiffeId(id)?.name);
    return endpoints.length + requests.length === 0 && callers.every(({ id }) => isOwn(id));
  }

  /** Replaces the report's source with the caller's own services, unless the caller may register that source. */
  #withOwnSource(traffic: ServiceTraffic): ServiceTraffic {
    const { rules } = this.#guard.rights;
    if (rules === undefined || traffic.isServed) return traffic;
    const isOwn = (name: string): boolean =>
      name !== "" && this.#guard.may(this.#caller, "register", name as ServiceKey);
    const { source, possibleSources: claimed } = traffic;
    if (claimed === undefined && isOwn(source)) return traffic;
    const { services } = rules.profileOf(this.#caller);
    const possibleSources = claimed?.every(isOwn) ? claimed : asPossibleSources(services);
    return { ...traffic, source: services[0] ?? "", possibleSources };
  }

  /** Needs no access check, because the session ignores rate limit demand for services the agent does not watch. */
  reportDemand(demands: readonly LimitDemand[]): void {
    this.#session.reportDemand(demands);
  }

  /** Accepts only the instances that the agent may register, and the ports of services that the agent may watch. */
  reportStatus(report: StatusReport): void {
    const { instances, closedPorts, setupWarnings, failovers, backupMoves, ...unrestricted } =
      sanitizeStatus(report);
    const may = (verb: "register" | "watch", service: string): boolean => {
      const names = service.split("/", 3);
      const isAllowed =
        names.length === 2 &&
        names.every(isName) &&
        this.#guard.may(this.#caller, verb, service as ServiceKey);
      if (!isAllowed) this.#onForbidden(service);
      return isAllowed;
    };
    this.#inbox.report({
      sequence: report.sequence,
      instances: instances.filter(({ service }) => may("register", service)),
      closedPorts: closedPorts.filter(({ service }) => may("watch", service)),
      setupWarnings: setupWarnings.filter(({ service }) => may("register", service)),
      failovers: failovers.filter(({ service }) => may("watch", service)),
      backupMoves: backupMoves.filter(({ service }) => may("watch", service)),
      ...unrestricted,
    });
  }

  answerTap(answer: AgentTapResponse): void {
    this.#session.answerTap(answer);
  }

  writable(): void {
    this.#session.writable();
  }

  closed(isGoodbye: boolean): void {
    this.#release();
    this.onClosed?.(isGoodbye);
    this.#inbox.closed(isGoodbye);
    this.#session.closed(isGoodbye);
  }
}
