import { leaseOf } from "../../../../registry/attach-sessions.ts";
import type { InstanceRecord } from "../../../../registry/core/record.ts";
import type { LeaseKey } from "../../../../registry/core/registry.ts";
import { notSyncedError } from "../../../../registry/find-record.ts";
import { registeredConsulNameOf } from "../../../../shared/core/consul-metadata.ts";
import {
  consulIdToInstanceId,
  consulNameToServiceKeys,
  hasNonAsciiCharacters,
} from "../../../../shared/core/consul-names.ts";
import { ignoreMeshError, MeshError } from "../../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import { quoteUntrusted } from "../../../../shared/core/text.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import { callerNamespace } from "../caller-namespace.ts";
import { chooseServiceKey } from "../named-services.ts";
import type { CheckDefinition } from "./check-definition.ts";
import { type CallerMachine, isOfAnotherMachine, selectServiceForCaller } from "./machines.ts";
import type { RegistryLocation } from "./owned-consul-service.ts";
import type { TtlReportForwarder } from "./peer-reports.ts";
import {
  type ConsulRegistration,
  callerServicesToSave,
  registeringCallerOf,
} from "./registration.ts";
import type { CheckResult } from "./running-check.ts";
import { withDefaultCheckNames } from "./service-definition.ts";
import type { ConsulServiceRecord } from "./service-index.ts";
import {
  type ConsulManagerOptions,
  type ConsulServiceManager,
  scopedId,
} from "./service-manager.ts";

/** The caller of a request, and the machine on whose behalf the request is made. */
export interface ConsulRequestSender {
  readonly caller: Principal;
  readonly origin: CallerMachine;
  readonly signal: AbortSignal;
}

const UNSHARED_REPORT =
  "this replica has taken the report, but is cut off from the others and cannot tell them this status; report to another replica";

type Maintenance = Pick<ConsulRegistration, "maintenance" | "nodeMaintenance">;

/** Emulates Consul's per-machine agent, for all machines and at any replica. Methods throw MeshError. */
export class ConsulAgent {
  readonly #options: ConsulManagerOptions;
  readonly #serviceManager: ConsulServiceManager;
  readonly #reports: TtlReportForwarder;

  constructor(
    options: ConsulManagerOptions,
    serviceManager: ConsulServiceManager,
    reports: TtlReportForwarder,
  ) {
    this.#options = options;
    this.#serviceManager = serviceManager;
    this.#reports = reports;
  }

  /** Finds the service that the sender refers to by a service or check ID, with its current check results. */
  find(
    { origin }: Pick<ConsulRequestSender, "origin">,
    id: string,
    by: "id" | "check" = "id",
  ): ConsulServiceRecord | undefined {
    const found = selectServiceForCaller(this.#serviceManager.index.find(by, id), origin, id);
    return found && this.#serviceManager.withCurrentResults(found);
  }

  ofMachine({ origin }: Pick<ConsulRequestSender, "origin">): ConsulServiceRecord[] {
    return this.#serviceManager.index
      .find("machine", origin.address)
      .map((found) => this.#serviceManager.withCurrentResults(found));
  }

  /** Returns the services that `/v1/catalog/register` registered for a node. */
  ofNode(name: string): ConsulServiceRecord[] {
    return this.#serviceManager.index.find("node", name);
  }

  /**
   * Registers a service, or replaces the service with the same ID on the same machine.
   * @param isWhole removes all previous checks and ends maintenance; otherwise checks with other IDs are kept, as in
   * Consul
   */
  async register(
    sender: ConsulRequestSender,
    given: Pick<ConsulRegistration, "definition" | "node">,
    isWhole: boolean,
  ): Promise<void> {
    const { definition, node } = given;
    const next: ConsulRegistration = {
      ...given,
      caller: sender.caller.name,
      callerServices: callerServicesToSave(sender.caller),
      machine: sender.origin.address,
      results: [],
    };
    const twins = node
      ? this.ofNode(node.name)
      : this.#serviceManager.index.find("id", definition.id);
    const former = sameMachine(
      twins.map((one) => this.#serviceManager.withCurrentResults(one)),
      next,
      sender.origin.isLocal,
    );
    const ids = new Set(definition.checks.map(({ id }) => id));
    const { checks = [] } = former?.registration.definition ?? {};
    const kept = isWhole ? [] : checks.filter(({ id }) => !ids.has(id));
    const results = former?.registration.results.filter(([id]) => !node || !ids.has(id)) ?? [];
    const whole = { ...definition, checks: [...definition.checks, ...kept] };
    const registration = {
      ...next,
      definition: whole,
      results,
      ...this.#maintenanceOf(sender, next, former),
    };
    // Check the permission first, because the code below deregisters the old registration if the name changed.
    if (former !== undefined) this.#mayReplace(sender, former);
    if (former === undefined || !this.#isRepeated(sender, former.record, registration)) {
      await this.#change(sender, registration, this.#placeOf(registration, former));
    } else if (!this.#options.contact.hearsEveryone) {
      // Saves the repeated registration, because an unreachable replica may have deregistered the service.
      await this.#options.records.save(former.record).catch(() => undefined);
    }
    // The registration is valid, although it cannot end an operator's maintenance.
    if (isWhole && registration.maintenance !== undefined)
      await this.setMaintenance(sender, definition.id, undefined).catch(
        ignoreMeshError("INVALID_ARGUMENT"),
      );
    if (
      former !== undefined &&
      !former.record.isGone &&
      former.record.service.key !== this.#serviceOf(registration, former)
    ) {
      await this.#options.registry.deregister(sender.caller, leaseOf(former.record));
    }
  }

  /** Deregisters a service, regardless of the replica or API through which it was registered. */
  async deregister(sender: ConsulRequestSender, id: string): Promise<void> {
    const { registry } = this.#options;
    const { caller, origin } = sender;
    const found = this.find(sender, id);
    const machine = found?.registration.machine ?? origin.address;
    const own = (): InstanceRecord | undefined =>
      this.#serviceManager.index
        .find("id", id)
        .find(({ registration }) => registration.machine === machine)?.record;
    if (found !== undefined || !this.#options.contact.isCutOff)
      registry.deregisterOnArrival(caller, `consul ${machine} ${id}`, own);
    await registry.deregister(caller, this.#leaseOf(sender, id));
  }

  /**
   * Drains or undrains a service, without waiting for agents to stop using it.
   * @param reason `undefined` ends the maintenance
   */
  async setMaintenance(
    sender: ConsulRequestSender,
    id: string,
    reason: string | undefined,
  ): Promise<void> {
    const found = this.find(sender, id);
    const lease = this.#leaseOf(sender, id);
    if (found === undefined) await this.#setDraining(sender, lease, reason !== undefined);
    else await this.#maintain(sender, found, { maintenance: reason });
    if (reason !== undefined)
      await this.#options.registry.maintenance.startFor("Consul", sender.caller, {
        target: lease,
        reason,
      });
    else if (
      found?.registration.nodeMaintenance !== undefined &&
      this.#options.registry.maintenance.nodeReasonOf(found.registration.machine, lease.service) !==
        undefined
    )
      await this.#setDraining(sender, lease, false);
  }

  async setNodeMaintenance(sender: ConsulRequestSender, reason: string | undefined): Promise<void> {
    const { maintenance } = this.#options.registry;
    const { caller, origin } = sender;
    if (reason === undefined) await maintenance.endFor(caller, origin.address);
    else
      await maintenance
        .startFor("Consul", caller, { target: origin.address, reason, allowsEmpty: origin.isNamed })
        .catch((error: unknown) => {
          if (!(error instanceof MeshError) || error.code !== "INSTANCE_NOT_FOUND") throw error;
          // Behind a proxy, the address is not that of the caller's machine.
          throw new MeshError(
            error.code,
            `no service is registered from ${origin.address}; name the machine with ?node=ADDRESS`,
          );
        });
    const changed = this.ofMachine(sender).filter(
      ({ record, registration }) =>
        (registration.nodeMaintenance ?? reason) !== undefined && this.#mayDrain(sender, record),
    );
    await Promise.all(
      changed.map((found) => this.#maintain(sender, found, { nodeMaintenance: reason })),
    );
  }

  /** Adds a check to a service. An existing check with the same ID is replaced and keeps its result. */
  async addCheck(
    sender: ConsulRequestSender,
    serviceId: string,
    check: CheckDefinition,
  ): Promise<void> {
    const found = this.find(sender, serviceId) ?? throwUnknownService(serviceId);
    const [added = check] = withDefaultCheckNames(
      [check],
      serviceId,
      found.registration.definition.name,
    );
    await this.changeCheck(sender, found, added.id, added);
  }

  /** @param check `undefined` removes the check */
  changeCheck(
    sender: ConsulRequestSender,
    { record, registration }: ConsulServiceRecord,
    id: string,
    check?: CheckDefinition,
  ): Promise<void> {
    const checks = [
      ...registration.definition.checks.filter((one) => one.id !== id),
      ...(check ? [check] : []),
    ];
    const results = registration.results.filter(([one]) => one !== id || check !== undefined);
    const definition = { ...registration.definition, checks };
    return this.#change(
      sender,
      { ...registration, definition, results, ...maintenanceIn({ record, registration }) },
      leaseOf(record),
    );
  }

  async removeCheck(sender: ConsulRequestSender, checkId: string): Promise<void> {
    await this.changeCheck(sender, this.#withCheck(sender, checkId), checkId);
  }

  /** Records the reported result of a TTL check. Requires the same permission as a lease renewal. */
  async report(sender: ConsulRequestSender, checkId: string, result: CheckResult): Promise<void> {
    const { record, registration } = this.#withCheck(sender, checkId);
    this.#options.registry.checkRight(sender.caller, "register", leaseOf(record));
    if (registration.definition.checks.find(({ id }) => id === checkId)?.ttlMs === undefined) {
      const description = `${quoteUntrusted(checkId)} has no TTL: the server probes it, and takes no reports`;
      throw invalidArgument([{ field: "CheckID", description }]);
    }
    if (
      !this.#serviceManager.kept.has(record) &&
      (await this.#reports.forward(record, checkId, result))
    )
      return;
    if (!this.#serviceManager.kept.has(record) && !record.isGone)
      this.#serviceManager.takeOver(registration, leaseOf(record));
    const { changedAtMs } =
      this.#serviceManager.report(record, checkId, result) ?? unknownCheck(checkId);
    // A partitioned replica returns an error unless its peers already know the reported status.
    const { contact } = this.#options;
    if (contact.isCutOff && !contact.isShared(changedAtMs))
      throw new MeshError("NOT_SYNCED", UNSHARED_REPORT);
  }

  /**
   * Stores a registration and waits for the disk write, because Consul clients register only once. A failed write does
   * not fail the request: the journal logs the error, and the next snapshot includes the service.
   */
  async #change(
    sender: ConsulRequestSender,
    registration: ConsulRegistration,
    place: RegistryLocation,
  ): Promise<void> {
    const { address, checks } = registration.definition;
    const probed = checks.flatMap(({ plan }) => plan?.target.host ?? []);
    this.#options.registry.checkAddress(sender.caller, place.service, address, probed);
    const record = this.#serviceManager.registerOwned(registration, place, sender.caller);
    const saved = this.#options.records.save(record).catch(() => undefined);
    const isOut = (registration.maintenance ?? registration.nodeMaintenance) !== undefined;
    if (isOut && !record.isDraining) await this.#setDraining(sender, leaseOf(record), true);
    await saved;
  }

  async #maintain(
    sender: ConsulRequestSender,
    { record, registration }: ConsulServiceRecord,
    change: Maintenance,
  ): Promise<void> {
    this.#options.registry.checkRight(sender.caller, "drain", leaseOf(record));
    const next = { ...registration, ...maintenanceIn({ record, registration }), ...change };
    const owner = registeringCallerOf(registration);
    // The reason is stored before draining, because the drain immediately triggers query responses.
    const saved = this.#options.records
      .save(this.#serviceManager.registerOwned(next, leaseOf(record), owner))
      .catch(() => undefined);
    const isOut = (next.maintenance ?? next.nodeMaintenance) !== undefined;
    const { maintenanceRevision, drainedAtMs } = record.process.decision;
    // A machine's record drains and undrains its instances itself, unless it could not be stored.
    const isDecided =
      isOut === record.isDraining ||
      (record.isDraining && (maintenanceRevision ?? drainedAtMs) !== undefined);
    if ("maintenance" in change || !isDecided)
      await this.#setDraining(sender, leaseOf(record), isOut);
    await saved;
  }

  async #setDraining(
    { caller, signal }: ConsulRequestSender,
    lease: LeaseKey,
    isDraining: boolean,
  ): Promise<void> {
    const { registry } = this.#options;
    await (isDraining
      ? registry.drain(caller, lease, 0, signal)
      : registry.maintenance.endFor(caller, lease));
  }

  #mayDrain({ caller }: ConsulRequestSender, record: InstanceRecord): boolean {
    try {
      this.#options.registry.checkRight(caller, "drain", leaseOf(record));
      return true;
    } catch {
      return false;
    }
  }

  #mayReplace({ caller }: ConsulRequestSender, { record }: ConsulServiceRecord): void {
    if (record.instance.registeredBy !== undefined && !record.isSuspect)
      this.#options.registry.checkRight(caller, "register", leaseOf(record));
  }

  #maintenanceOf(
    { origin }: ConsulRequestSender,
    next: ConsulRegistration,
    former: ConsulServiceRecord | undefined,
  ): Maintenance {
    if (former !== undefined) return maintenanceIn(former);
    if (next.node) return {};
    const service = this.#serviceOf(next, undefined);
    const reason = this.#options.registry.maintenance.nodeReasonOf(origin.address, service);
    // Only the machine's other services know of maintenance that could not be stored.
    const sibling = this.#serviceManager.index.first("machine", origin.address);
    const { maintenanceRevision, drainedAtMs } = sibling?.record.process.decision ?? {};
    const isUnstored = sibling !== undefined && (maintenanceRevision ?? drainedAtMs) === undefined;
    return {
      nodeMaintenance: reason ?? (isUnstored ? maintenanceIn(sibling).nodeMaintenance : undefined),
    };
  }

  /** Detects an identical re-registration, and treats it as a heartbeat that does not restart the checks. */
  #isRepeated(
    { caller }: ConsulRequestSender,
    record: InstanceRecord,
    registration: ConsulRegistration,
  ): boolean {
    const kept = this.#serviceManager.kept.get(record);
    if (kept === undefined || JSON.stringify(kept.registration) !== JSON.stringify(registration))
      return false;
    this.#options.registry.checkRight(caller, "register", leaseOf(record));
    this.#serviceManager.repeat(kept);
    return true;
  }

  #placeOf(
    registration: ConsulRegistration,
    former: ConsulServiceRecord | undefined,
  ): RegistryLocation {
    const service = this.#serviceOf(registration, former);
    if (former?.record.service.key === service)
      return { service, instanceId: former.record.id, registrationId: "" };
    const plain = {
      service,
      instanceId: consulIdToInstanceId(registration.definition.id),
      registrationId: "",
    } as const;
    const holder = this.#options.records.records.find(plain);
    const isTaken =
      holder !== undefined && this.#serviceManager.index.registrationOf(holder) !== undefined;
    return isTaken ? { ...plain, instanceId: scopedId(registration) } : plain;
  }

  #serviceOf(
    registration: ConsulRegistration,
    former: ConsulServiceRecord | undefined,
  ): ServiceKey {
    const { name } = registration.definition;
    if (former?.registration.definition.name === name) return former.record.service.key;
    const { registry } = this.#options;
    const namespace = callerNamespace(registeringCallerOf(registration));
    const [plain, hashed = plain] = consulNameToServiceKeys(name, namespace);
    const isSame = (holder: InstanceRecord | undefined, otherwise: string): boolean =>
      (
        (holder && registeredConsulNameOf(holder.endpoint, holder.service.name)) ??
        otherwise
      ).toLowerCase() === name.toLowerCase();
    // Non-ASCII names get a hashed label, unless release 0.1 already registered the name under the unhashed label.
    if (hasNonAsciiCharacters(name) && !isSame(registry.holderOf(plain), "")) return hashed;
    return chooseServiceKey(registry, [plain, hashed], (holder) => !isSame(holder, name));
  }

  #withCheck(sender: ConsulRequestSender, checkId: string): ConsulServiceRecord {
    const found = this.find(sender, checkId, "check");
    // Only a starting replica returns NOT_SYNCED. Later, even a partitioned replica reports an unknown check, so that
    // the client re-registers.
    if (found === undefined && !this.#options.registry.knowledge.canServe)
      throw notSyncedError(quoteUntrusted(checkId));
    return found ?? unknownCheck(checkId);
  }

  /** Finds the lease for a Consul service ID. The instance may have been registered through another API. */
  #leaseOf(sender: ConsulRequestSender, id: string): LeaseKey {
    const own = this.find(sender, id);
    if (own !== undefined) return leaseOf(own.record);
    const { records } = this.#options.records;
    const namespace = callerNamespace(sender.caller);
    const others = [...records.services.values()]
      .flatMap(
        (service) =>
          (service.namespace === namespace && service.records.get(consulIdToInstanceId(id))) || [],
      )
      .filter((record) => this.#serviceManager.index.registrationOf(record) === undefined);
    const [first, second] = others;
    if (first === undefined && !this.#options.registry.knowledge.canDenyRegistration)
      throw notSyncedError(quoteUntrusted(id));
    if (first === undefined)
      return throwUnknownService(
        id,
        this.#serviceManager.index.first("id", id)?.registration.machine,
      );
    if (second === undefined) return { ...leaseOf(first), registrationId: "" };
    const description = `${others.map(({ service }) => service.key).join(", ")} each have ${quoteUntrusted(id)}; use \`weir evict\` or \`weir drain\``;
    throw invalidArgument([{ field: "ID", description }]);
  }
}

/** Selects the service with the same ID that a registration replaces, preferring one at the same address. */
function sameMachine(
  twins: readonly ConsulServiceRecord[],
  next: ConsulRegistration,
  isLocal: boolean,
): ConsulServiceRecord | undefined {
  const { id, address } = next.definition;
  const same = twins.filter(
    ({ registration }) =>
      registration.definition.id === id && !isOfAnotherMachine(registration, next, isLocal),
  );
  return (
    same.find(({ registration }) => registration.definition.address.value === address.value) ??
    same[0]
  );
}

/** Returns the maintenance reasons, or none if the instance is not draining (as after `weir undrain`). */
function maintenanceIn({ record, registration }: ConsulServiceRecord): Maintenance {
  const { maintenance, nodeMaintenance } = record.isDraining ? registration : ({} as Maintenance);
  return { maintenance, nodeMaintenance };
}

/** @param machine another machine that has a service with this ID, named in the error as a hint */
export function throwUnknownService(id: string, machine = ""): never {
  const advice = machine && ` The machine ${machine} has one: add ?node=${machine} to mean that.`;
  const message = `Unknown service ID ${quoteUntrusted(id)}. Ensure that the service ID is passed, not the service name.${advice}`;
  throw new MeshError("INSTANCE_NOT_FOUND", message);
}

function unknownCheck(id: string): never {
  const message = `Unknown check ID ${quoteUntrusted(id)}: this machine has no such check; register its service again`;
  throw new MeshError("INSTANCE_NOT_FOUND", message);
}
