import type {
  MaintenanceRequest,
  MaintenanceService,
  MaintenanceTarget,
} from "../../../api/maintenance-service.ts";
import { isBlocking } from "../../../discovery/core/drain-state/blocker.ts";
import type { ReplicaKnowledge } from "../../../discovery/core/replica-knowledge.ts";
import { drainDeadlineMs } from "../../../drains/core/drain-deadline.ts";
import type { DrainResult } from "../../../drains/core/drain-result.ts";
import type { DeliveryWaiter } from "../../../drains/delivery-waits.ts";
import type { DrainWaiter } from "../../../drains/drain-waits.ts";
import type { Maintenance } from "../../../gen/weir/v1/maintenance.ts";
import { leaseOf } from "../../../registry/attach-sessions.ts";
import type { InstanceRecord } from "../../../registry/core/record.ts";
import { notSyncedError } from "../../../registry/find-record.ts";
import { errorMessage, MeshError } from "../../../shared/core/mesh-error.ts";
import type { InstanceId, ServiceKey } from "../../../shared/core/names.ts";
import { resourceKey } from "../../../shared/core/resource.ts";
import { invalidArgument } from "../../../shared/core/violations.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { Resources } from "../resources/resources.ts";
import { checkSpec } from "../resources/specs.ts";
import type { Guard } from "../rights/guard.ts";
import type { MaintenanceRecord } from "./coverage.ts";
import {
  MAINTENANCE,
  MAX_REASON,
  type MaintenanceSpec,
  normalisedHost,
  resourceNameOf,
} from "./maintenance-kind.ts";
import type { MaintenanceRecords } from "./maintenance-records.ts";
import { instanceNameOf, listMaintenance, toMaintenance } from "./maintenance-views.ts";

/** Far more instances than one machine runs. The limit keeps a mistyped network from taking a fleet out. */
const MAX_INSTANCES = 1_000;

export interface MaintenanceParts {
  readonly maintenanceRecords: MaintenanceRecords;
  readonly resources: Resources;
  readonly drains: DrainWaiter;
  readonly deliveries: DeliveryWaiter;
  readonly knowledge: ReplicaKnowledge;
  readonly sharedClock: Clock;
  readonly log: Log;
}

/** Authorizes maintenance with the `drain` permission: on the instance, or on all services for a machine. */
export class MaintenanceAccess implements MaintenanceService {
  readonly #guard: Guard;
  readonly #parts: MaintenanceParts;
  readonly #records: MaintenanceRecords;

  constructor(guard: Guard, parts: MaintenanceParts) {
    this.#guard = guard;
    this.#parts = parts;
    this.#records = parts.maintenanceRecords;
  }

  async start(
    caller: Principal,
    request: MaintenanceRequest,
    deadlineMs: number | undefined,
    signal: AbortSignal,
  ): ReturnType<MaintenanceService["start"]> {
    const waitMs = drainDeadlineMs(deadlineMs);
    const wanted = this.#recordFor(caller, request);
    this.#allow(caller, wanted.spec, "start");
    this.#checkSize(wanted, request);
    const revision = await this.#store(caller, wanted);
    const record = this.#records.all().find(({ name }) => name === wanted.name) ?? wanted;
    const instances = this.#instancesOf(record);
    const drain = await this.#wait(record, revision, instances, waitMs, signal);
    return { maintenance: toMaintenance(record, instances), drain };
  }

  async startFor(
    api: "Consul" | "Eureka",
    caller: Principal,
    request: MaintenanceRequest,
  ): Promise<void> {
    let record = this.#recordFor(caller, {
      ...request,
      reason: request.reason.slice(0, MAX_REASON),
    });
    const instances = this.#instancesOf(record);
    const own = instances.filter(({ service }) => this.#guard.may(caller, "drain", service.key));
    const { name, spec } = record;
    if (spec.machine === undefined)
      record = {
        name,
        spec: {
          ...spec,
          override: { api, firstRegistered: instances[0]?.firstRegisteredHlc ?? 0 },
        },
      };
    else {
      const isLimited = own.length > 0 && !this.#guard.may(caller, "drain");
      const services = [...new Set(own.map(({ service }) => service.key))];
      record = { name, spec: { ...spec, isNodeMaintenance: true, ...(isLimited && { services }) } };
    }
    this.#allow(caller, record.spec, "start");
    this.#checkSize(record, request);
    await this.#store(caller, record).catch(async (error: unknown) => {
      if (instances.length === 0) throw error;
      const fields = { target: targetText(spec), problem: errorMessage(error) };
      this.#parts.log.warn(
        fields,
        "the maintenance was not stored, so it ends with the current registrations",
      );
      if (api === "Eureka")
        for (const one of this.#instancesOf(record)) await this.#records.markOverride(one);
    });
  }

  async end(caller: Principal, given: MaintenanceTarget): ReturnType<MaintenanceService["end"]> {
    const { resources } = this.#parts;
    const asked = this.#recordFor(caller, { target: given, reason: "" });
    const target = asked.spec.machine ?? given;
    const stored = this.#records.naming(target);
    if (typeof target !== "string") this.#allow(caller, asked.spec, "end");
    else if (stored.length === 0) {
      this.#guard.rights.checkKnown(caller);
      resources.checkMissing(resourceKey(MAINTENANCE.name, asked.name));
    }
    for (const { spec } of stored) this.#allow(caller, spec, "end");
    for (const { name } of stored) await this.#records.change(name, caller.name, () => undefined);
    const [record = asked] = stored;
    const instances = this.#instancesOf(record).filter(({ service }) =>
      this.#guard.may(caller, "drain", service.key),
    );
    if (typeof target !== "string") for (const one of instances) await this.#records.undrain(one);
    const warnings = instances
      .filter(({ isDraining }) => isDraining)
      .map(
        (one) =>
          `${instanceNameOf(one)} stays out of service: ${this.#whyOut(one) ?? "it is drained; `weir undrain` cancels that"}`,
      );
    return { maintenance: stored[0] && toMaintenance(record, instances), warnings };
  }

  async endFor(caller: Principal, target: MaintenanceTarget): Promise<void> {
    const records = this.#records.naming(
      typeof target === "string" ? normalisedHost(target) : target,
    );
    const { spec } = records.find((one) => !isOfAnotherApi(one.spec)) ?? {};
    if (spec !== undefined) {
      this.#allow(caller, spec, "end");
      const message = `an operator has started this maintenance; \`weir maintenance end ${targetText(spec)}\` ends it`;
      throw new MeshError("INVALID_ARGUMENT", message);
    }
    await this.end(caller, target);
  }

  list(caller: Principal): Maintenance[] {
    this.#guard.allowAll(caller, "list");
    this.#parts.resources.checkWhole();
    return listMaintenance(this.#records);
  }

  nodeReasonOf(machine: string, service: ServiceKey): string | undefined {
    return this.#records
      .naming(normalisedHost(machine))
      .find(({ spec }) => spec.isNodeMaintenance && (spec.services?.includes(service) ?? true))
      ?.spec.reason;
  }

  /**
   * An operator's undrain has always ended a Consul or Eureka override, so it ends the instance's own record.
   * @throws MeshError INVALID_ARGUMENT if maintenance would drain the instance again
   */
  async endBeforeUndrain(
    caller: Principal,
    record: InstanceRecord,
    isOperator: boolean,
  ): Promise<void> {
    const covering = this.#records.covering(record.service.key, record.instance);
    if (covering.some(({ spec }) => spec.machine !== undefined || !isOperator))
      throw new MeshError(
        "INVALID_ARGUMENT",
        `${instanceNameOf(record)} stays out of service: ${this.#whyOut(record)}`,
      );
    for (const { name } of covering) await this.#records.change(name, caller.name, () => undefined);
  }

  /** Names the maintenance that covers an instance, and the command that ends it. */
  #whyOut({ service, instance }: InstanceRecord): string | undefined {
    const spec = this.#records.covering(service.key, instance).at(-1)?.spec;
    return spec && `it is in maintenance; \`weir maintenance end ${targetText(spec)}\` ends that`;
  }

  /** @throws MeshError INVALID_ARGUMENT */
  #recordFor(
    caller: Principal,
    { target: given, reason, addresses = [] }: MaintenanceRequest,
  ): MaintenanceRecord {
    const target = typeof given === "string" ? normalisedHost(given) : given;
    const spec: MaintenanceSpec = {
      ...(typeof target === "string"
        ? { machine: target }
        : { service: target.service, instance: target.instanceId }),
      ...(addresses.length > 0 && { addresses: addresses.map(normalisedHost) }),
      reason,
      startedBy: caller.name,
      startedAt: new Date(this.#parts.sharedClock.wallMs()).toISOString(),
    };
    const checked = checkSpec(MAINTENANCE, JSON.stringify(spec));
    if (typeof checked === "object") throw invalidArgument(checked);
    if (typeof target !== "string" && addresses.length > 0)
      throw invalidArgument([{ field: "addresses", description: "apply only to a machine" }]);
    return { name: resourceNameOf(target), spec };
  }

  #allow(caller: Principal, spec: MaintenanceSpec, verb: "start" | "end"): void {
    const guard = this.#guard;
    const action = `${verb} the maintenance of ${spec.machine ?? "the instance"}`;
    if (spec.service !== undefined) {
      const service = spec.service as ServiceKey;
      guard.allowInstance(
        caller,
        "drain",
        { service, instanceId: spec.instance as InstanceId, registrationId: "" },
        action,
      );
      guard.checkNotImported(service);
      guard.checkNotExternal(service);
    } else if (spec.services === undefined) guard.allowAll(caller, "drain", "", action);
    else
      for (const one of this.#instancesOf({ name: "" as ServiceKey, spec }))
        guard.allowInstance(caller, "drain", leaseOf(one), action);
    for (const service of spec.services ?? []) guard.allow(caller, "drain", service as ServiceKey);
  }

  /** A mistyped target covers nothing, and its wait would be safe at once. */
  #checkSize(record: MaintenanceRecord, { allowsEmpty }: MaintenanceRequest): void {
    const { length } = this.#instancesOf(record);
    const target = targetText(record.spec);
    if (length > MAX_INSTANCES) {
      const description = `${target} has ${length} instances, and the limit is ${MAX_INSTANCES}; name smaller networks`;
      throw invalidArgument([{ field: "machine", description }]);
    }
    if (length > 0 || allowsEmpty || this.#records.all().some(({ name }) => name === record.name))
      return;
    if (!this.#parts.knowledge.canReportNotFound) throw notSyncedError(`an instance of ${target}`);
    throw new MeshError("INSTANCE_NOT_FOUND", `no registered instance matches ${target}`);
  }

  /** A repeated call keeps the record's age, and never narrows what the record covers. */
  #store(caller: Principal, { name, spec }: MaintenanceRecord): Promise<number> {
    const isInForce = this.#records.all().some((one) => one.name === name);
    return this.#records.change(name, caller.name, (former) => {
      if (former === undefined || (former.override !== undefined && !isInForce)) return spec;
      if (isOfAnotherApi(spec) && !isOfAnotherApi(former)) return former;
      const { services, override, isNodeMaintenance, ...kept } = former;
      const addresses = [...new Set([...(former.addresses ?? []), ...(spec.addresses ?? [])])];
      return {
        ...kept,
        reason: spec.reason || former.reason,
        ...(addresses.length > 0 && { addresses }),
        ...(services &&
          spec.services && { services: [...new Set([...services, ...spec.services])] }),
        ...(override && spec.override && { override }),
        ...(isNodeMaintenance && spec.isNodeMaintenance && { isNodeMaintenance }),
      };
    });
  }

  /**
   * Waits first for all replicas to have the record. Any of them may accept the next registration, and one without the record
   * would confirm an earlier drain, in which the instance is still a last resort.
   */
  async #wait(
    { name }: MaintenanceRecord,
    revision: number,
    instances: readonly InstanceRecord[],
    deadlineMs: number,
    signal: AbortSignal,
  ): Promise<DrainResult> {
    const { drains, deliveries } = this.#parts;
    const resource = { key: resourceKey(MAINTENANCE.name, name), revision };
    const delivered = await deliveries.until({ service: name, resource }, deadlineMs, signal);
    const leftMs = Math.max(0, deadlineMs - delivered.waitedMs);
    const drained = await Promise.all(
      instances.map(async (one) => {
        const result = await drains.until(
          {
            ...leaseOf(one),
            registrationId: one.instance.registrationId,
            operatorRevision: one.operatorRevision,
          },
          leftMs,
          signal,
        );
        const pending = result.pending.map((agent) => ({
          ...agent,
          detail: `${instanceNameOf(one)}: ${agent.detail}`,
        }));
        return { ...result, pending, waitedMs: delivered.waitedMs + result.waitedMs };
      }),
    );
    const results = [delivered, ...drained];
    const all = results.flatMap(({ pending }) => pending);
    const isSafe = results.every(({ outcome }) => outcome === "safe");
    return {
      outcome: isSafe ? "safe" : "deadline",
      pending: (isSafe ? all : all.filter(isBlocking)).slice(0, MAX_INSTANCES),
      waitedMs: Math.max(...results.map(({ waitedMs }) => waitedMs)),
      agentCount: Math.max(...results.map(({ agentCount }) => agentCount)),
    };
  }

  #instancesOf(record: MaintenanceRecord): InstanceRecord[] {
    return this.#records.instancesOf([record]).get(record) ?? [];
  }
}

/** Returns a record's target as the arguments of `weir maintenance`. */
function isOfAnotherApi({ override, isNodeMaintenance }: MaintenanceSpec): boolean {
  return (override ?? isNodeMaintenance) !== undefined;
}

function targetText({ machine, service, instance }: MaintenanceSpec): string {
  return machine ?? `${service} ${instance}`;
}
