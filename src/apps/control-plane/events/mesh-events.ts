import type { MeshEvent, MeshEventKind } from "../../../api/mesh-event.ts";
import { hlcWallMs } from "../../../registry/core/hlc.ts";
import type { InstanceRecord } from "../../../registry/core/record.ts";
import type { RegistryObserver } from "../../../registry/core/registry-listener.ts";
import type { FrozenScope } from "../../../registry/core/self-preservation.ts";
import type { MembershipChange } from "../../../replication/core/membership.ts";
import { describeExit, isCrash } from "../../../shared/core/application-exit.ts";
import type { BackupMoveReport } from "../../../shared/core/backup-move.ts";
import type { EndpointState, RemovalReason } from "../../../shared/core/endpoint.ts";
import { formatAddress, type Instance } from "../../../shared/core/instance.ts";
import type { InstanceReport } from "../../../shared/core/status-report.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { BackupEvents } from "./backup-events.ts";
import { type CheckFailure, ReportedCauses } from "./reported-causes.ts";
import { type ChangedResource, ResourceEvents } from "./resource-events.ts";

/** Enough for a deploy of a few hundred instances, each of which produces two to four events. */
export const MAX_EVENTS = 1_000;

const CHANGES: Readonly<Record<EndpointState, MeshEventKind>> = {
  healthy: "healthy",
  unhealthy: "unhealthy",
  suspect: "silent",
  draining: "draining",
};

const REPLICA_CHANGES: Partial<Record<MembershipChange["kind"], [MeshEventKind, string]>> = {
  restarted: ["replica-restarted", "has restarted"],
  left: ["replica-stopped", "has stopped"],
  dead: ["replica-lost", "has crashed or is cut off"],
};

/** The strings of an event are formatted only when the event is read. */
interface StoredMeshEvent {
  readonly number: number;
  readonly atMs: number;
  readonly kind: MeshEventKind;
  readonly instance?: Instance;
  readonly scope?: Pick<FrozenScope, "scope" | "reason">;
  readonly failure?: CheckFailure;
}

/** A log of the recent events of all replicas, since this replica started. */
export class MeshEvents implements RegistryObserver {
  readonly #clock: Clock;
  readonly #startedAtMs: number;
  /** A ring buffer: its `n`th event is at index `n % MAX_EVENTS`. */
  readonly #events: StoredMeshEvent[] = [];
  readonly #backups: BackupEvents;
  readonly #resources: ResourceEvents;
  readonly #causes = new ReportedCauses(MAX_EVENTS);
  #count = 0;
  #nextNumber = 0;
  #frozen: ReadonlyMap<string, FrozenScope> = new Map();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedAtMs = clock.wallMs();
    this.#backups = new BackupEvents(this.#startedAtMs, () => this.#nextNumber++);
    this.#resources = new ResourceEvents(this.#startedAtMs, () => this.#nextNumber++);
  }

  /** Newest first. */
  latest(count: number): MeshEvent[] {
    const next = this.#count % MAX_EVENTS;
    const ordered = [...this.#events.slice(next), ...this.#events.slice(0, next)];
    const ofInstances = ordered
      .reverse()
      .slice(0, count)
      .map((one) => this.#explained(one));
    return [...ofInstances, ...this.#backups.all(), ...this.#resources.all()]
      .sort((a, b) => b.number - a.number)
      .slice(0, Math.min(count, MAX_EVENTS));
  }

  backupMoveReported(
    agentId: string,
    move: BackupMoveReport,
    former: BackupMoveReport | undefined,
  ): void {
    this.#backups.reported(agentId, move, former, this.#clock.wallMs());
  }

  resourceChanged(change: ChangedResource): void {
    this.#resources.changed(change, this.#clock.wallMs());
  }

  instanceReported(report: InstanceReport): void {
    this.#causes.reported(report);
  }

  replicaChanged(change: MembershipChange["kind"], replicaId: string): void {
    const [kind, text] = REPLICA_CHANGES[change] ?? [];
    if (kind === undefined) return;
    this.#put({ kind, scope: { scope: "fleet", reason: `the replica ${replicaId} ${text}` } });
  }

  upserted(record: InstanceRecord, former: EndpointState | undefined): void {
    const { state } = record.endpoint;
    if (former === undefined) {
      // Skip instances that registered before this replica started and were only just replicated.
      if (hlcWallMs(record.firstRegisteredHlc) >= this.#startedAtMs) this.#add("joined", record);
    } else if (former === "draining" && state !== "draining") this.#add("undrained", record);
    else if (former !== state) this.#add(CHANGES[state], record);
  }

  removed({ instance }: InstanceRecord, reason: RemovalReason): void {
    this.#put({ kind: reason, instance });
  }

  /** Logs an event when lease expiry freezes or resumes in a scope. @param scopes all currently frozen scopes */
  frozen(scopes: readonly FrozenScope[]): void {
    const present = new Map(scopes.map((one) => [one.scope, one]));
    for (const [name, scope] of present) {
      if (!this.#frozen.has(name)) this.#put({ kind: "frozen", scope });
    }
    for (const [name, { scope }] of this.#frozen) {
      if (!present.has(name)) this.#put({ kind: "thawed", scope: { scope, reason: "" } });
    }
    this.#frozen = present;
  }

  #add(kind: MeshEventKind, { instance }: InstanceRecord): void {
    const failure = kind === "unhealthy" && this.#causes.failureOf(instance);
    this.#put({ kind, instance, ...(failure && { failure }) });
  }

  /** An exit is looked up when the event is read, because its report may arrive after the removal. */
  #explained(stored: StoredMeshEvent): MeshEvent {
    const { kind, instance, failure } = stored;
    const event = asEvent(stored);
    if (failure !== undefined) return { ...event, reason: failure.result };
    // A registration may expire and return many times, but it is deregistered only once, at its end.
    const exit = instance && kind === "deregistered" ? this.#causes.exitOf(instance) : undefined;
    if (exit === undefined) return event;
    return { ...event, kind: isCrash(exit) ? "crashed" : kind, reason: describeExit(exit) };
  }

  #put(what: Omit<StoredMeshEvent, "number" | "atMs">): void {
    this.#events[this.#count % MAX_EVENTS] = {
      ...what,
      number: this.#nextNumber++,
      atMs: this.#clock.wallMs(),
    };
    this.#count++;
  }
}

function asEvent({ number, atMs, kind, instance, scope }: StoredMeshEvent): MeshEvent {
  if (instance !== undefined) {
    const { namespace, service, id, address, ports, leaseMs } = instance;
    const at = formatAddress(address, ports[0]?.port ?? 0);
    const of = { namespace, service, instance: id, address: at, leaseMs, reason: "" };
    return { number, atMs, kind, ...of };
  }
  const { scope: name = "", reason = "" } = scope ?? {};
  const [namespace = "", service = ""] = name === "fleet" ? [] : name.split("/");
  return { number, atMs, kind, namespace, service, instance: "", address: "", leaseMs: 0, reason };
}
