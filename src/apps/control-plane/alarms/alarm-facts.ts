import type {
  GatewayCertificateFacts,
  MeshFacts,
  RolloutFacts,
  ServiceMeasurements,
} from "../../../diagnosis/facts.ts";
import { findCauses } from "../../../diagnosis/incidents/causes.ts";
import { cliServiceName } from "../../../diagnosis/service-name.ts";
import { trafficThresholds } from "../../../diagnosis/traffic-rules.ts";
import { calledEndpointsOf, isOnlyExternal } from "../../../discovery/core/external-view.ts";
import { compiledRulesOf } from "../../../discovery/view-rules.ts";
import type { WatchSessions } from "../../../discovery/watch/watch-sessions.ts";
import type { RegisteredService } from "../../../registry/core/record.ts";
import type { ServiceRules } from "../../../routing/core/service-rules.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { PathEvidence } from "../../../telemetry/core/health/machine-paths.ts";
import { MeshHealth } from "../../../telemetry/core/health/mesh-health.ts";
import type { LossEvidence } from "../../../telemetry/core/health/packet-losses.ts";
import type { TrafficIncidents } from "../../../telemetry/core/health/service-health.ts";
import { OTHER_SERVICES_LABEL } from "../../../telemetry/core/unknown-services.ts";
import { collectMeshFacts, type MeshFactsSource, type ReplicaFacts } from "../admin/mesh-facts.ts";
import type { Regions } from "../regions/regions.ts";
import { buildRolloutStatus } from "../rollouts/rollout-status.ts";
import type { Rollouts } from "../rollouts/rollouts.ts";
import { guardBypassWarnings } from "../routes/core/bypassed-guards.ts";
import { failingBackendWarnings, unknownBackendWarnings } from "../routes/core/review.ts";
import type { AgentConnectionState, MissingAgent } from "./core/missing-agents.ts";
import { EvidenceReader } from "./mesh-evidence.ts";

/** The maximum time for which a planned outage raises no alarm, in case an operator forgets it. */
const PLANNED_OUTAGE_MS = 3_600_000;

export interface AlarmFactsSource extends MeshFactsSource {
  readonly watches: WatchSessions;
  readonly regions: Pick<Regions, "imports">;
  readonly features: MeshFactsSource["features"] & {
    readonly open: {
      readonly rollouts: { readonly running: Rollouts };
      readonly gateways: { readonly reports: { certificates(): GatewayCertificateFacts[] } };
    };
  };
}

export class AlarmFactsCollector {
  readonly #plane: AlarmFactsSource;
  readonly #health: MeshHealth;
  readonly #plannedSinceMs = new Map<ServiceKey, number>();

  constructor(plane: AlarmFactsSource, health: MeshHealth = new MeshHealth(trafficThresholds())) {
    this.#health = health;
    this.#plane = plane;
  }

  /** Returns this replica's data-plane agents, excluding read-only observers. */
  agents(): AgentConnectionState[] {
    const { watches } = this.#plane;
    const connected = watches.hellos().filter(({ isDataPlane }) => isDataPlane);
    return [
      ...connected.map(({ agentId, peer }) => ({ id: agentId, peer, isLost: false })),
      ...watches
        .lostAgents()
        .map(({ hello }) => ({ id: hello.agentId, peer: hello.peer, isLost: true })),
    ];
  }

  /**
   * @param frozenElsewhere the scopes in which another replica has suspended lease expiry
   * @param pathsElsewhere what the agents of other replicas have seen of suspect instances
   */
  facts(
    missing: readonly MissingAgent[],
    frozenElsewhere: readonly string[],
    pathsElsewhere: readonly PathEvidence[] = [],
    lossesElsewhere: readonly LossEvidence[] = [],
  ): ReplicaFacts {
    const { admin } = this.#plane;
    const { nowMs, frozen } = admin.status();
    const scopes = new Set([...frozen.map(({ scope }) => scope), ...frozenElsewhere]);
    const facts = Object.assign(
      collectMeshFacts(this.#plane, undefined, this.#measurer(scopes, nowMs)),
      {
        ca: admin.ca?.facts(),
        rollouts: this.#rollouts(),
        gatewayCertificates: this.#plane.features.open.gateways.reports.certificates(),
        failingRoutes: this.#failingRoutes(),
        bypassedRoutes: this.#routeProblems(guardBypassWarnings),
        routedOnly: this.#routedOnly(nowMs),
        unknownServices: this.#unknownServices(nowMs),
        lostAgents: missing.map(({ id, peer, sinceMs }) => ({ id, peer, lagMs: nowMs - sinceMs })),
      },
    );
    const paths = [...this.#health.paths.read(nowMs), ...pathsElsewhere];
    const losses = [...this.#health.losses.read(nowMs), ...lossesElsewhere];
    const evidence = new EvidenceReader(this.#plane, this.#health, facts, nowMs).read(
      paths,
      losses,
    );
    return Object.assign(facts, { causes: findCauses(evidence) });
  }

  #routedOnly(nowMs: number): NonNullable<MeshFacts["routedOnly"]> {
    const { replica, regions } = this.#plane;
    return [...this.#health.services].flatMap(([key, health]) => {
      const view = regions.imports.findCallable(key);
      if (!view?.exists || (replica.registry.services.has(key) && !isOnlyExternal(view))) return [];
      const { namespace, service: name } = splitServiceKey(key);
      return {
        name: cliServiceName({ namespace, name }),
        incidents: withoutRefusedOperation(health.incidents(nowMs)),
        isExternal: isOnlyExternal(view),
      };
    });
  }

  #unknownServices(nowMs: number): NonNullable<MeshFacts["unknownServices"]> {
    const { regions, traffic } = this.#plane;
    return traffic.store.unknown
      .calls(nowMs)
      .flatMap(({ name: key, recentCount: count, source }) => {
        if (key === OTHER_SERVICES_LABEL) return { name: key, count, source };
        const { namespace, service: name } = splitServiceKey(key);
        return regions.imports.findCallable(key)?.exists
          ? []
          : { name: cliServiceName({ namespace, name }), count, source };
      });
  }

  #failingRoutes(): NonNullable<MeshFacts["failingRoutes"]> {
    const { discovery, regions } = this.#plane;
    if (!discovery.isSettled) return [];
    return this.#routeProblems((rules) => [
      ...failingBackendWarnings(rules, (key) =>
        calledEndpointsOf(regions.imports.findCallable(key)),
      ),
      ...unknownBackendWarnings(rules, (key) => regions.imports.findCallable(key)?.exists === true),
    ]);
  }

  #routeProblems(
    find: (rules: ServiceRules) => readonly string[],
  ): NonNullable<MeshFacts["failingRoutes"]> {
    return this.#plane.discovery.views().flatMap((view) => {
      const { rules } = compiledRulesOf(view);
      if (rules === undefined) return [];
      const problems = find(rules);
      const { namespace, service: name } = splitServiceKey(view.key);
      return problems.length === 0 ? [] : { name: cliServiceName({ namespace, name }), problems };
    });
  }

  #rollouts(): RolloutFacts[] {
    const rollouts = this.#plane.features.open.rollouts.running;
    return Array.from(rollouts.followed, ([key, rollout]) => {
      const { namespace, service: name, ...status } = buildRolloutStatus(key, rollout, rollouts);
      return { ...status, name: cliServiceName({ namespace, name }) };
    });
  }

  /** @param frozen the services whose lease expiry is suspended; `fleet` means all services */
  #measurer(frozen: ReadonlySet<string>, nowMs: number) {
    const { replica, discovery } = this.#plane;
    for (const key of this.#plannedSinceMs.keys())
      if (!replica.registry.services.has(key)) this.#plannedSinceMs.delete(key);
    return ({ key, states, records }: RegisteredService): ServiceMeasurements => {
      const isFrozen = frozen.has("fleet") || frozen.has(key);
      const health = this.#health.services.get(key);
      const endpoints = states.draining > 0 ? (discovery.find(key)?.endpoints() ?? []) : [];
      const resting = endpoints.filter(({ isInMaintenance }) => isInMaintenance).length;
      const usableCount =
        states.healthy + Math.max(0, states.draining - resting) + (isFrozen ? states.suspect : 0);
      // An operator who takes every instance out intends the outage. An outage is not intended if the others have failed.
      const isPlannedOutage = resting > 0 && resting === records.size;
      return {
        usableCount,
        isPlannedOutage: this.#isExcused(key, isPlannedOutage, nowMs),
        hasFailingCallers: health?.hasFailingCallers(nowMs) ?? false,
        incidents: health?.incidents(nowMs) ?? {},
      };
    };
  }

  #isExcused(key: ServiceKey, isPlanned: boolean, nowMs: number): boolean {
    if (!isPlanned) {
      this.#plannedSinceMs.delete(key);
      return false;
    }
    const sinceMs = this.#plannedSinceMs.getOrInsert(key, nowMs);
    return nowMs - sinceMs < PLANNED_OUTAGE_MS;
  }
}

/** A gateway refuses every call of a guarded path from strangers, which is the purpose of the guard. */
function withoutRefusedOperation(incidents: TrafficIncidents): TrafficIncidents {
  const { refused, ...others } = incidents;
  return refused?.isOfOperation ? others : incidents;
}
