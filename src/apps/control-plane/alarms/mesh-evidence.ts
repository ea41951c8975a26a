import type { MeshEvent } from "../../../api/mesh-event.ts";
import type { MeshFacts, ServiceFacts } from "../../../diagnosis/facts.ts";
import { CHANGE_WINDOW_MS } from "../../../diagnosis/incidents/changes.ts";
import type {
  InstanceEvidence,
  MachineCensus,
  MeshEvidence,
  Resident,
  ResourceChange,
  ServiceEvidence,
} from "../../../diagnosis/incidents/evidence.ts";
import { machineOfPeer } from "../../../diagnosis/incidents/grouping.ts";
import { cliNameOfKey, cliServiceName } from "../../../diagnosis/service-name.ts";
import { isLeaseOverdue } from "../../../diagnosis/service-rules.ts";
import { hlcWallMs } from "../../../registry/core/hlc.ts";
import type { InstanceRecord, RegisteredService } from "../../../registry/core/record.ts";
import type { Instance } from "../../../shared/core/instance.ts";
import {
  type InstanceId,
  type ServiceKey,
  serviceKey,
  splitServiceKey,
} from "../../../shared/core/names.ts";
import type { AttemptEvidence } from "../../../telemetry/core/health/attempt-evidence.ts";
import type { PathEvidence } from "../../../telemetry/core/health/machine-paths.ts";
import type { MeshHealth } from "../../../telemetry/core/health/mesh-health.ts";
import type { LossEvidence } from "../../../telemetry/core/health/packet-losses.ts";
import type { TrafficIncidents } from "../../../telemetry/core/health/service-health.ts";
import { NO_STREAK } from "../../../telemetry/core/health/streak.ts";
import { NO_CALLS } from "../../../telemetry/core/health/traffic-breakdown.ts";
import type { MeshFactsSource } from "../admin/mesh-facts.ts";
import { MAX_EVENTS } from "../events/mesh-events.ts";

/** The search for causes takes time that grows with the square of this number. Other services keep their own findings. */
const MAX_SERVICES = 300;

const MAX_UNUSABLE_INSTANCES = 128;

/** How long an expired instance counts against its machine. */
const EXPIRED_KEPT_MS = 300_000;

/** The kinds of resource that decide what becomes of a request. */
const TRAFFIC_KINDS: readonly string[] = [
  "Route",
  "Access",
  "NamespaceAccess",
  "MeshAccess",
  "Limits",
  "Policy",
  "ExternalService",
];

const REMOVALS: readonly string[] = ["deregistered", "crashed", "expired", "superseded", "evicted"];

const DRAIN_CHANGES: readonly string[] = ["joined", "draining", "undrained"];

const VERSION_LABELS = ["version", "app.kubernetes.io/version", "pod-template-hash"];

const STATES = {
  healthy: "serving",
  draining: "draining",
  unhealthy: "unhealthy",
  suspect: "silent",
} as const;

const NO_ATTEMPTS: AttemptEvidence = { failed: NO_STREAK, delayed: NO_STREAK, cause: "" };

/** Gathers the evidence about the services that show any sign of trouble, and reads nothing of the others. */
export class EvidenceReader {
  readonly #plane: MeshFactsSource;
  readonly #health: MeshHealth;
  readonly #facts: MeshFacts;
  readonly #nowMs: number;
  readonly #routedOnly: ReadonlyMap<string, NonNullable<MeshFacts["routedOnly"]>[number]>;
  /** The recent events by `NAMESPACE/SERVICE`, of which either part may be empty. Newest first. */
  readonly #events: ReadonlyMap<string, readonly MeshEvent[]>;

  constructor(plane: MeshFactsSource, health: MeshHealth, facts: MeshFacts, nowMs: number) {
    this.#plane = plane;
    this.#health = health;
    this.#facts = facts;
    this.#nowMs = nowMs;
    this.#routedOnly = new Map(facts.routedOnly?.map((one) => [one.name, one]));
    this.#events = Map.groupBy(
      plane.admin.events(MAX_EVENTS),
      (one) => `${one.namespace}/${one.service}`,
    );
  }

  /** @param paths what the agents of all replicas have seen, by service key */
  read(paths: readonly PathEvidence[], losses: readonly LossEvidence[]): MeshEvidence {
    const { services = [], failingRoutes = [], unknownServices = [] } = this.#facts;
    const registered = new Map(services.map((one) => [serviceKey(one.namespace, one.name), one]));
    const brokenRoutes = new Set(failingRoutes.map(({ name }) => name));
    const troubled = [...new Set([...registered.keys(), ...this.#health.services.keys()])]
      .map((key) => ({ key, urgency: this.#urgencyOf(key, registered.get(key)) }))
      .filter(
        ({ key, urgency }) =>
          urgency > 0 || (brokenRoutes.size > 0 && brokenRoutes.has(cliNameOfKey(key))),
      )
      .sort((a, b) => b.urgency - a.urgency)
      .slice(0, MAX_SERVICES)
      .map(({ key }) => this.#serviceEvidence(key, registered.get(key), brokenRoutes));
    const names = new Set(troubled.map(({ name }) => name));
    const unknown = unknownServices.filter(({ name, count }) => count > 0 && !names.has(name));
    return {
      services: [...troubled, ...unknown.map(unknownServiceEvidence)],
      paths: paths.map((one) => ({ ...one, service: cliNameOfKey(one.service) })),
      losses,
      census: (machines) => this.#census(machines),
    };
  }

  /** Returns the incidents that the rules report. Those of a name that only a Route defines are its backends' own. */
  #incidentsOf(key: ServiceKey, facts: ServiceFacts | undefined): TrafficIncidents {
    if (facts !== undefined) return facts.measured?.incidents ?? {};
    const { incidents = {}, isExternal } = this.#routedOnly.get(cliNameOfKey(key)) ?? {};
    if (isExternal) return incidents;
    return incidents.refused ? { refused: incidents.refused } : {};
  }

  /** Returns 0 for a service without a sign of trouble, and the most for one that has a finding. */
  #urgencyOf(key: ServiceKey, facts: ServiceFacts | undefined): number {
    const health = this.#health.services.get(key);
    const incidents = this.#incidentsOf(key, facts);
    if (facts?.measured?.usableCount === 0 || Object.values(incidents).some(Boolean)) return 3;
    const { unhealthy = 0, suspect = 0 } =
      this.#plane.replica.registry.services.get(key)?.states ?? {};
    if (unhealthy + suspect > 0 || this.#expired(key).length > 0) return 2;
    const weight = health?.breakdown.troubleWeight(this.#nowMs) ?? 0;
    return weight / (1 + weight);
  }

  #serviceEvidence(
    key: ServiceKey,
    facts: ServiceFacts | undefined,
    brokenRoutes: ReadonlySet<string>,
  ): ServiceEvidence {
    const nowMs = this.#nowMs;
    const health = this.#health.services.get(key);
    const service = this.#plane.replica.registry.services.get(key);
    const name = cliNameOfKey(key);
    const callers = health?.breakdown.callers(nowMs) ?? [];
    const lastChange = this.#events.get(key)?.find(({ instance }) => instance !== "");
    return {
      name,
      isDown: facts?.measured?.usableCount === 0,
      lastChangeAgoMs: lastChange && this.#facts.wallMs - lastChange.atMs,
      hasBrokenRoute: brokenRoutes.has(name),
      // A service without instances has no protocol, so its callers' connections decide.
      isTcp: !service?.records.size || service.protocols.tcp > 0 || facts?.protocol === "tcp",
      incidents: this.#incidentsOf(key, facts),
      calls: health?.breakdown.calls(nowMs) ?? NO_CALLS,
      callers: callers.map((one) => ({ ...one, sources: one.sources.map(cliNameOfKey) })),
      instances: this.#instancesOf(key, service, health?.breakdown.instances(nowMs) ?? new Map()),
      ageMs: this.#ageOfService(key, service),
      changes: this.#changesOf(key),
      crash: this.#crashOf(key),
    };
  }

  #instancesOf(
    key: ServiceKey,
    service: RegisteredService | undefined,
    attempts: ReadonlyMap<string, AttemptEvidence>,
  ): InstanceEvidence[] {
    const { unhealthy = 0, suspect = 0 } = service?.states ?? {};
    const unusable = (unhealthy + suspect > 0 ? [...(service?.records.values() ?? [])] : [])
      .filter(({ endpoint: { state } }) => state === "unhealthy" || state === "suspect")
      .slice(0, MAX_UNUSABLE_INSTANCES);
    const expired = new Map(this.#expired(key).map(({ instance, address }) => [instance, address]));
    const ids = new Set([...attempts.keys(), ...unusable.map(({ id }) => id), ...expired.keys()]);
    return Array.from(ids, (id): InstanceEvidence => {
      const seen = { ...(attempts.get(id) ?? NO_ATTEMPTS), id };
      const record = service?.records.get(id as InstanceId);
      if (record !== undefined) {
        const { instance, endpoint } = record;
        const version =
          VERSION_LABELS.map((label) => instance.metadata.get(label)).find(Boolean) ?? "";
        return {
          ...seen,
          state: STATES[endpoint.state],
          machine: machineOf(instance),
          version,
          ageMs: this.#ageOf(record),
        };
      }
      const address = expired.get(id);
      const machine =
        address === undefined || address.startsWith("unix:") ? "" : machineOfPeer(address);
      const state = address === undefined ? "gone" : "expired";
      return { ...seen, state, machine, version: "", ageMs: Number.POSITIVE_INFINITY };
    });
  }

  /** An instance that was drained before it expired is no evidence, because its machine was probably switched off on purpose. */
  #expired(key: ServiceKey): MeshEvent[] {
    const events = this.#events.get(key) ?? [];
    const wasDrained = (id: string): boolean =>
      events.find(({ instance, kind }) => instance === id && DRAIN_CHANGES.includes(kind))?.kind ===
      "draining";
    return events.filter(
      ({ kind, atMs, instance }) =>
        kind === "expired" && this.#facts.wallMs - atMs <= EXPIRED_KEPT_MS && !wasDrained(instance),
    );
  }

  /** Returns the crash of an application, unless an instance has joined since. */
  #crashOf(key: ServiceKey): ServiceEvidence["crash"] {
    const last = this.#events
      .get(key)
      ?.find(({ kind }) => kind === "joined" || REMOVALS.includes(kind));
    if (last?.kind !== "crashed") return undefined;
    return { instance: last.instance, reason: last.reason, agoMs: this.#facts.wallMs - last.atMs };
  }

  #ageOf(record: InstanceRecord): number {
    return Math.max(0, this.#facts.wallMs - hlcWallMs(record.firstRegisteredHlc));
  }

  #ageOfService(key: ServiceKey, service: RegisteredService | undefined): number {
    if (this.#events.get(key)?.some(({ kind }) => REMOVALS.includes(kind)))
      return Number.POSITIVE_INFINITY;
    let oldestMs = 0;
    for (const record of service?.records.values() ?? []) {
      oldestMs = Math.max(oldestMs, this.#ageOf(record));
      // One old instance shows that the service is not new, which spares a large service the full scan.
      if (oldestMs > 100 * CHANGE_WINDOW_MS) break;
    }
    return oldestMs;
  }

  #changesOf(key: ServiceKey): ResourceChange[] {
    return [key, `${splitServiceKey(key).namespace}/`, "/"]
      .flatMap((scope) => this.#events.get(scope) ?? [])
      .flatMap(({ kind, resource, atMs }) =>
        resource === undefined || !TRAFFIC_KINDS.includes(resource.kind)
          ? []
          : {
              kind: resource.kind,
              name: resource.namespace === "" ? resource.name : cliServiceName(resource),
              isDeleted: kind === "deleted",
              agoMs: this.#facts.wallMs - atMs,
            },
      )
      .sort((a, b) => a.agoMs - b.agoMs);
  }

  #census(machines: ReadonlySet<string>): MachineCensus {
    const { replica } = this.#plane;
    const residents: Resident[] = [];
    const all = new Set<string>();
    for (const service of replica.registry.services.values()) {
      for (const record of service.records.values()) {
        const { id, instance, isDraining } = record;
        const machine = machineOf(instance);
        if (machine !== "") all.add(machine);
        if (isDraining || !machines.has(machine)) continue;
        const isSilent = isLeaseOverdue({
          instance,
          leaseRemainingMs: replica.leaseRemainingMs(record),
        });
        residents.push({
          service: cliServiceName(service),
          id,
          machine,
          isSilent,
          isUnhealthy: instance.health === "unhealthy",
          ageMs: this.#ageOf(record),
        });
      }
    }
    return { residents, machineCount: all.size };
  }
}

function machineOf({ address }: Instance): string {
  return address.kind === "unix" ? "" : address.value;
}

/** Only the total of the calls to an unknown name is known, so all of them count for the one known caller. */
function unknownServiceEvidence({
  name,
  count,
  source,
}: NonNullable<MeshFacts["unknownServices"]>[number]): ServiceEvidence {
  const calls = { ...NO_CALLS, lost: { ...NO_STREAK, bad: count, total: count, weight: count } };
  const callers =
    source === "" ? [] : [{ sources: [cliNameOfKey(source)], hasConnections: false, calls }];
  const nothing = { incidents: {}, instances: [], ageMs: 0, changes: [] };
  return { ...nothing, name, isDown: true, hasBrokenRoute: false, isTcp: false, calls, callers };
}
