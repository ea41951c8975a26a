import type { BusSummary, ClusterMember } from "../../../api/cluster.ts";
import { DEFAULT_NAMESPACE, type ServiceKey } from "../../../core/model/names.ts";
import type { RegisteredService } from "../../../core/registry/record.ts";
import type { TrafficFigures } from "../../../core/telemetry/recent-traffic.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { AgentView } from "../../../ports/registry-service.ts";
import type { AdminViews } from "../admin/admin-views.ts";
import { diskProblems } from "../admin/disk-problems.ts";
import type { RegistryReplica } from "../registry-replica.ts";
import { statusOf } from "../rollouts/rollout-status.ts";
import type { Rollouts } from "../rollouts/rollouts.ts";
import type { Traffic } from "../traffic/traffic.ts";
import type { WatchSessions } from "../watch/watch-sessions.ts";
import type {
  AgentFacts,
  AlarmFacts,
  MemberFacts,
  NatsFacts,
  RolloutFacts,
  ServiceFacts,
} from "./core/alarm-facts.ts";
import type { MissingAgent, SeenAgent } from "./core/missing-agents.ts";

/** A drain takes seconds. One that was forgotten must not silence a service for ever. */
const DRAIN_MUTES_MS = 3_600_000;

/** An acknowledgement takes milliseconds. */
const BEHIND_AFTER_MS = 10_000;

/** A service that has recovered has no failures in its last seconds, but many in its last minutes. */
const STILL_FAILS_MS = 5_000;

const NO_TRAFFIC = { perSecond: 0, failedShare: 0, p99Ms: undefined };

const NONE_FAILS = { ended: 0, failed: 0 };

/** The parts of a replica that the rules look at. */
export interface WatchedPlane {
  readonly admin: AdminViews;
  readonly replica: RegistryReplica;
  readonly traffic: Traffic;
  readonly watches: WatchSessions;
  readonly features: { readonly open: { readonly rollouts: { readonly running: Rollouts } } };
}

/** Collects what the rules judge. */
export class AlarmSight {
  readonly #plane: WatchedPlane;
  readonly #clock: Clock;
  readonly #drainingSinceMs = new Map<ServiceKey, number>();

  constructor(plane: WatchedPlane, clock: Clock) {
    this.#plane = plane;
    this.#clock = clock;
  }

  /** The agents of this replica, without observers. */
  agents(): AgentView[] {
    return this.#plane.watches.agentViews().filter(({ isDataPlane }) => isDataPlane);
  }

  /** @param frozenElsewhere scopes whose silent instances another replica keeps */
  facts(
    agents: readonly AgentView[],
    missing: readonly MissingAgent[],
    frozenElsewhere: readonly string[],
  ): AlarmFacts {
    const { admin } = this.#plane;
    const nowMs = this.#clock.nowMs();
    const status = admin.status();
    const { replicaId, isSettled, frozen } = status;
    // Not all resources: asking the operating system every few seconds is only for people.
    const { policyStore } = admin;
    const cluster = admin.cluster();
    const { certificateExpiresAtMs, ca } = admin.counts();
    return {
      ...{ replicaId, isSettled, frozen, degraded: diskProblems(status, admin) },
      wallMs: this.#clock.wallMs(),
      services: this.#services(
        new Set([...frozen.map(({ scope }) => scope), ...frozenElsewhere]),
        nowMs,
      ),
      rollouts: this.#rollouts(),
      members: cluster?.members.flatMap(memberFacts) ?? [],
      nats: cluster && natsFacts(cluster.bus),
      policyProblem: policyStore.isWritable ? "" : policyStore.problem,
      agents: [...behind(agents), ...missing.map((agent) => lost(agent, nowMs))],
      ...{ certificateExpiresAtMs, ca },
    };
  }

  #rollouts(): RolloutFacts[] {
    const rollouts = this.#plane.features.open.rollouts.running;
    return Array.from(rollouts.followed, ([key, rollout]) => {
      const { namespace, service, ...status } = statusOf(key, rollout, rollouts);
      return { ...status, name: namespace === DEFAULT_NAMESPACE ? service : key };
    });
  }

  /** @param frozen services whose silent instances are kept, or `fleet` */
  #services(frozen: ReadonlySet<string>, nowMs: number): ServiceFacts[] {
    const { replica, traffic } = this.#plane;
    const figures = new Map(traffic.book.services(nowMs).map((one) => [one.key, one]));
    const { services } = replica.registry;
    for (const key of this.#drainingSinceMs.keys()) {
      if (!services.has(key)) this.#drainingSinceMs.delete(key);
    }
    return Array.from(services.values(), (service) => {
      const isFrozen = frozen.has("fleet") || frozen.has(service.key);
      const traffic = figures.get(service.key) ?? NO_TRAFFIC;
      return { ...this.#service(service, traffic, nowMs), ...instancesOf(service, isFrozen) };
    });
  }

  #service(
    service: RegisteredService,
    { perSecond, failedShare, p99Ms }: Pick<TrafficFigures, keyof typeof NO_TRAFFIC>,
    nowMs: number,
  ): Omit<ServiceFacts, keyof ReturnType<typeof instancesOf>> {
    const { key, namespace, name, states } = service;
    const isDraining = states.draining > 0;
    return {
      name: namespace === DEFAULT_NAMESPACE ? name : `${namespace}/${name}`,
      isDraining: this.#isMuted(key, isDraining, nowMs),
      ...(failedShare > 0 ? this.#lastMinutes(key, nowMs) : NONE_FAILS),
      ...{ perSecond, p99Ms },
    };
  }

  #isMuted(key: ServiceKey, isDraining: boolean, nowMs: number): boolean {
    if (!isDraining) {
      this.#drainingSinceMs.delete(key);
      return false;
    }
    const sinceMs = this.#drainingSinceMs.get(key) ?? nowMs;
    this.#drainingSinceMs.set(key, sinceMs);
    return nowMs - sinceMs < DRAIN_MUTES_MS;
  }

  /** Steps are seconds, so rates are counts. */
  #lastMinutes(key: ServiceKey, nowMs: number): Pick<ServiceFacts, "ended" | "failed"> {
    let [ended, failed, failedAtMs] = [0, 0, Number.NEGATIVE_INFINITY];
    for (const { atMs, perSecond, failedShare } of this.#plane.traffic.book.history(
      key,
      "fine",
      nowMs,
    )) {
      ended += perSecond;
      failed += perSecond * failedShare;
      if (failedShare > 0) failedAtMs = atMs;
    }
    return nowMs - failedAtMs > STILL_FAILS_MS ? NONE_FAILS : { ended, failed };
  }
}

function instancesOf({ records, states }: RegisteredService, isFrozen: boolean) {
  const usableCount = states.healthy + states.draining + (isFrozen ? states.suspect : 0);
  return { instanceCount: records.size, usableCount };
}

function memberFacts({
  isSelf,
  id,
  state,
  address,
  silentMs,
  clockOffsetMs,
}: ClusterMember): MemberFacts[] {
  return isSelf ? [] : [{ id, isDead: state === "dead", address, silentMs, clockOffsetMs }];
}

function natsFacts({ isConnected, server, lastProblem, denied }: BusSummary): NatsFacts {
  return {
    isConnected,
    server,
    problem: lastProblem,
    denied: denied.map(({ operation, subject }) => `${operation} ${subject}`),
  };
}

export function seenAgents(agents: readonly AgentView[]): SeenAgent[] {
  return agents.map(({ id, peer, state }) => ({ id, peer, isLost: state === "disconnected" }));
}

function behind(agents: readonly AgentView[]): AgentFacts[] {
  return agents.flatMap(({ id, peer, state, lagMs, lastRejection: rejection }): AgentFacts[] => {
    const agent = { id, peer, forMs: lagMs, rejection };
    if (state === "nacked") return [{ ...agent, state: "rejects" }];
    const isBehind = state === "stale" && lagMs > BEHIND_AFTER_MS;
    return isBehind ? [{ ...agent, state: "behind" }] : [];
  });
}

function lost({ id, peer, sinceMs }: MissingAgent, nowMs: number): AgentFacts {
  return { id, peer, state: "lost", forMs: nowMs - sinceMs, rejection: "" };
}
