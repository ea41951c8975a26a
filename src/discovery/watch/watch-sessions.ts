import { MeshError } from "../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";
import type { ReplicaAddress } from "../../shared/grpc/client/destination.ts";
import type { ReplicaDropCounter } from "../../shared/log/drop-counter.ts";
import type { StreamTurnover } from "../../shared/streams/stream-turnover.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { reportIntervalSeconds } from "../../telemetry/core/report-batcher.ts";
import type { ServiceTraffic } from "../../telemetry/core/traffic-report.ts";
import { agentRunKey } from "../core/drain-state/agent-run.ts";
import type { ServiceAgent } from "../core/drain-state/drain-barrier.ts";
import { LOST_CHANGES_TIMEOUT_MS } from "../core/replica-knowledge.ts";
import type { ServiceView } from "../core/service-view.ts";
import type { DiscoveryForFollowers, Follower } from "../follower.ts";
import type { UpdateEncoder } from "../update-encoder.ts";
import type { WatchHello, WatchSession, WatchSink } from "../watch-service.ts";
import { AckLatencyHistogram } from "./ack-times.ts";
import { PendingTapQuestions } from "./agent-questions.ts";
import type { AgentState, AgentView } from "./agent-views.ts";
import { agentViewOf, countAgentsByState, disconnectedAgentView } from "./agent-views.ts";
import {
  CATCH_UP_TIMEOUT_MS,
  DeferredSubscriptions,
  type WaitForCatchUp,
} from "./deferred-subscriptions.ts";
import { type DisconnectedAgent, DisconnectedAgents } from "./lost-agents.ts";
import type { SharedLimitSource } from "./open-watch.ts";
import { OpenWatchStream, type WatchContext } from "./open-watch.ts";
import { SimpleModeAdmission } from "./simple-admission.ts";
import { UpdateBroadcaster } from "./update-broadcaster.ts";
import { Watcher } from "./watcher.ts";

/** A watcher uses about 12 KB, so 20,000 use 240 MB. A fan-out to all of them takes 100 ms. */
export const MAX_WATCHERS = 20_000;

/** Agents consider a server dead after 2.5 intervals without a heartbeat. */
export const HEARTBEAT_INTERVAL_MS = 10_000;

/** The number of groups that get heartbeats in turn, because 10,000 heartbeats at once would block the event loop. */
const HEARTBEAT_SLOTS = 20;

/** How long to wait for a new client's subscriptions, which directly follow its hello or the server's welcome. */
const SUBSCRIBE_WITHIN_MS = 500;

export interface WatchSessionsOptions {
  readonly replicaId: string;
  readonly clock: Clock;
  readonly discovery: DiscoveryForFollowers;
  /** Returns the time since the last message from another replica; 0 for an unknown replica. */
  readonly silentMsOf: (replicaId: string) => number;
  readonly encoder: UpdateEncoder;
  readonly peers: () => readonly ReplicaAddress[];
  readonly turnover: StreamTurnover;
  /** Default: `HEARTBEAT_INTERVAL_MS`. */
  readonly heartbeatIntervalMs?: number;
  /** Receives agents' traffic reports. Default: reports are dropped. */
  readonly traffic?: (traffic: ServiceTraffic, peer: string) => void;
  readonly drops?: ReplicaDropCounter;
  readonly limits?: SharedLimitSource;
  /** Returns this replica's version vector. Default: empty, as for a standalone replica. */
  readonly positions?: (() => readonly OriginPosition[]) | undefined;
  /** If omitted, streams never wait for this replica to catch up. */
  readonly whenCaughtUp?: WaitForCatchUp | undefined;
}

/** Manages the open Watch streams of Weir's own agents, and tracks recently disconnected agents. */
export class WatchSessions implements Follower {
  readonly replicaId: string;
  readonly epoch: number;
  readonly heartbeatIntervalMs: number;
  readonly ackTimes = new AckLatencyHistogram();
  readonly questions: PendingTapQuestions;
  readonly peers: () => readonly ReplicaAddress[];
  readonly #options: WatchSessionsOptions;
  readonly #fanOut: UpdateBroadcaster;
  readonly #slots: Set<Watcher>[] = Array.from({ length: HEARTBEAT_SLOTS }, () => new Set());
  readonly #lost = new DisconnectedAgents(MAX_WATCHERS);
  /** Streams whose subscriptions are deferred. Drains must wait for these agents, which already use the services. */
  readonly #waiting = new Map<Watcher, DeferredSubscriptions>();
  readonly #simple = new SimpleModeAdmission();
  readonly #context: WatchContext;
  #cancelBeat: () => void;
  #slot = 0;
  #opened = 0;
  #isDraining = false;

  constructor(options: WatchSessionsOptions) {
    const { clock, discovery, encoder } = options;
    this.replicaId = options.replicaId;
    this.epoch = discovery.epoch;
    this.peers = options.peers;
    this.heartbeatIntervalMs = options.heartbeatIntervalMs ?? HEARTBEAT_INTERVAL_MS;
    this.#options = options;
    this.#fanOut = new UpdateBroadcaster(
      clock,
      discovery,
      encoder,
      options.positions ?? (() => []),
    );
    this.questions = new PendingTapQuestions(clock);
    this.#context = {
      clock,
      discovery,
      fanOut: this.#fanOut,
      ackTimes: this.ackTimes,
      questions: this.questions,
      traffic: options.traffic,
      drops: options.drops,
      limits: options.limits,
      closed: (watcher, isGoodbye) => this.#closed(watcher, isGoodbye),
    };
    this.#cancelBeat = this.#scheduleBeat();
    discovery.follow(this);
  }

  get size(): number {
    return this.#fanOut.watchers.size;
  }

  /** The open Watch streams, oldest first. */
  get watchers(): ReadonlySet<Watcher> {
    return this.#fanOut.watchers;
  }

  /** How many streams were ended because their agents acknowledged nothing. */
  get slowCount(): number {
    return this.#fanOut.slowCount;
  }

  /** @throws MeshError LIMIT_REACHED or DRAINING */
  open(hello: WatchHello, sink: WatchSink): WatchSession {
    if (this.#isDraining) {
      throw new MeshError("DRAINING", "this replica is shutting down; watch another one", {
        retryAfterMs: 1_000,
      });
    }
    if (this.size >= MAX_WATCHERS) {
      throw new MeshError(
        "LIMIT_REACHED",
        `this replica serves ${MAX_WATCHERS} Watch streams already; watch another one`,
        {
          quota: { subject: "watch-streams", description: `${MAX_WATCHERS} streams a replica` },
          retryAfterMs: 2_000,
        },
      );
    }
    const { clock, turnover, whenCaughtUp } = this.#options;
    const watcher = new Watcher(hello, sink, clock.nowMs());
    this.#slots[this.#opened++ % HEARTBEAT_SLOTS]?.add(watcher);
    this.#fanOut.watchers.add(watcher);
    turnover.opened(sink, "watch", hello.agentId);
    const held = new DeferredSubscriptions();
    if (hello.simple?.hasLists) {
      held.hold();
      this.#waiting.set(watcher, held);
      void this.#admitSimple(watcher, held);
    } else if (whenCaughtUp !== undefined && hello.seen?.length) {
      held.hold();
      this.#waiting.set(watcher, held);
      void this.#catchUp(watcher, held, hello.seen, whenCaughtUp);
    }
    return new OpenWatchStream(watcher, held, this.#context);
  }

  changed(view: ServiceView, before: number): boolean {
    return this.#fanOut.changed(view, before);
  }

  completed(): void {
    this.#fanOut.completed();
  }

  restored(): void {
    this.#fanOut.restored();
  }

  *agentsOf(service: ServiceKey): Iterable<ServiceAgent> {
    const subscriptions = this.#fanOut.subscribersOf(service);
    for (const subscription of subscriptions) {
      if (subscription.watcher.isDataPlane) yield subscription;
    }
    for (const [{ agentId, isDataPlane }, held] of this.#waiting) {
      if (isDataPlane && held.wants(service)) yield { ...UNHEARD, agentId, isWaiting: true };
    }
    const nowMs = this.#options.clock.nowMs();
    let backIds: ReadonlySet<string> | undefined;
    for (const { hello, lostAtMs, services } of this.#lost.list(nowMs)) {
      if (!services.has(service)) continue;
      backIds ??= new Set(Array.from(subscriptions, ({ agentId }) => agentId));
      const agentId = agentRunKey(hello.agentId, hello.runId);
      if (!backIds.has(agentId)) yield { ...UNHEARD, agentId, lostForMs: nowMs - lostAtMs };
    }
  }

  hellos(): WatchHello[] {
    return Array.from(this.#fanOut.watchers, ({ hello }) => hello);
  }

  agentViews(): AgentView[] {
    const nowMs = this.#options.clock.nowMs();
    const live = Array.from(this.#fanOut.watchers, (watcher) => agentViewOf(watcher, nowMs));
    return [...live, ...this.lostAgents().map((agent) => disconnectedAgentView(agent, nowMs))];
  }

  agentStates(): ReadonlyMap<AgentState, number> {
    const lostCount = this.lostAgents().length;
    return countAgentsByState(this.#fanOut.watchers).set("disconnected", lostCount);
  }

  /** Asks every agent to move to another replica. */
  drain(retryAfterMs: number): void {
    this.#isDraining = true;
    const { turnover } = this.#options;
    turnover.stop();
    for (const { sink } of this.#fanOut.watchers)
      sink.drain(retryAfterMs, "the server is shutting down", turnover.destinationOf(sink));
  }

  end(): void {
    this.#cancelBeat();
    for (const { sink } of [...this.#fanOut.watchers]) sink.end();
  }

  /** Defers the stream's requests until this replica catches up, so that the agent does not receive stale state. */
  async #catchUp(
    watcher: Watcher,
    held: DeferredSubscriptions,
    seen: readonly OriginPosition[],
    whenCaughtUp: WaitForCatchUp,
  ): Promise<void> {
    watcher.isBehind = !(await whenCaughtUp(seen, CATCH_UP_TIMEOUT_MS));
    this.#waiting.delete(watcher);
    this.#options.discovery.commit();
    held.release();
    if (!watcher.isBehind) return;
    const { knowledge } = this.#options.discovery;
    while (!(await whenCaughtUp(seen, LOST_CHANGES_TIMEOUT_MS))) {
      if (knowledge.hasAllPeerChanges || !this.#fanOut.watchers.has(watcher)) break;
    }
    this.#fanOut.caughtUp(watcher);
  }

  /** Admits a simple-mode client only if this replica is as up to date as the client, which cannot merge lists. */
  async #admitSimple(watcher: Watcher, held: DeferredSubscriptions): Promise<void> {
    const { clock, discovery, whenCaughtUp, positions, silentMsOf } = this.#options;
    const { seen = [] } = watcher.hello;
    const isCaughtUp = (await whenCaughtUp?.(seen, CATCH_UP_TIMEOUT_MS)) ?? true;
    const freshness = {
      knowledge: discovery.knowledge,
      isCaughtUp,
      silentMsOf,
      positions: positions?.() ?? [],
    };
    const refusal = this.#simple.refusal(seen, freshness, clock.nowMs());
    if (refusal === undefined) {
      this.#waiting.delete(watcher);
      discovery.commit();
      held.release();
      return;
    }
    // Delay the rejection until the subscriptions arrive, because drains must also wait for a rejected agent.
    clock.after(SUBSCRIBE_WITHIN_MS, () => {
      if (this.#waiting.has(watcher)) watcher.sink.end(refusal);
    });
  }

  /** Returns the recently disconnected agents that have not reconnected to this replica. */
  lostAgents(): DisconnectedAgent[] {
    const lost = [...this.#lost.list(this.#options.clock.nowMs())];
    if (lost.length === 0) return lost;
    const live = new Set(Array.from(this.#fanOut.watchers, ({ agentId }) => agentId));
    return lost.filter(({ hello }) => !live.has(agentRunKey(hello.agentId, hello.runId)));
  }

  #closed(watcher: Watcher, isGoodbye: boolean): void {
    const { clock, discovery, turnover } = this.#options;
    for (const slot of this.#slots) slot.delete(watcher);
    turnover.closed(watcher.sink);
    const services = new Set(watcher.subscriptions.keys());
    const held = this.#waiting.get(watcher);
    const all = (): ServiceKey[] => discovery.views().map(({ key }) => key);
    for (const key of held?.wanted(all) ?? []) services.add(key);
    this.#waiting.delete(watcher);
    this.#fanOut.leave(watcher);
    if (isGoodbye) {
      this.#lost.exited(watcher.hello);
      discovery.absentCallers.exited(watcher.agentId);
    } else if (watcher.isDataPlane && services.size > 0) {
      discovery.absentCallers.lost(watcher.agentId, services, clock.nowMs());
      this.#lost.add({ hello: watcher.hello, lostAtMs: clock.nowMs(), services });
    }
    for (const key of services) discovery.progressed(key);
  }

  #scheduleBeat(): () => void {
    const { clock } = this.#options;
    return clock.after(this.heartbeatIntervalMs / HEARTBEAT_SLOTS, () => {
      const slot = this.#slots[this.#slot++ % HEARTBEAT_SLOTS];
      const reportSeconds = reportIntervalSeconds(this.size);
      for (const watcher of slot ?? [])
        if (watcher.isWritable) watcher.sink.heartbeat(reportSeconds);
      this.#fanOut.disconnectSilentWatchers(clock.nowMs());
      this.#cancelBeat = this.#scheduleBeat();
    });
  }
}

/** The placeholder state of an agent without an active subscription. */
const UNHEARD = { ackedVersion: -1, inFlightTo: () => undefined };
