import type { InstanceId, RegistrationId, ServiceKey } from "../../../../shared/core/names.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import { MAX_CHECKS } from "./check-definition.ts";
import { MACHINE_CHECK_ID, MachineCheck, type MachineCheckOptions } from "./machine-check.ts";
import { type ConsulRegistration, callerServicesToSave } from "./registration.ts";
import { RunningCheck, type RunningCheckOptions } from "./running-check.ts";

/** The service and instance under which a Consul service is stored in the registry. */
export interface RegistryLocation {
  readonly service: ServiceKey;
  readonly instanceId: InstanceId;
  /** `""` for a new registration. */
  readonly registrationId: RegistrationId | "";
}

/** A Consul service whose lease this replica owns, with its running checks. */
export class OwnedConsulService {
  readonly caller: Principal;
  readonly checks: ReadonlyMap<string, RunningCheck>;
  place: RegistryLocation;
  /** The monotonic time of the last write of the service's record. */
  writtenAtMs = 0;
  /** The monotonic time of the registration at this replica, or of the last check status change. */
  changedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the application may be reporting to an unreachable replica. See `Attachment.isProvisional`. */
  isProvisional = false;
  /** When the service was taken over from another replica. Set while reports may still go to that replica. */
  takenAtMs: number | undefined;
  /** Whether a check's output has changed since the record was last written. */
  hasNewOutput = false;
  #registration: ConsulRegistration;
  readonly #machine: MachineCheck | undefined;

  /** @throws MeshError INVALID_ARGUMENT for too many checks */
  constructor(
    registration: ConsulRegistration,
    place: RegistryLocation,
    caller: Principal,
    options: RunningCheckOptions & MachineCheckOptions,
  ) {
    const { checks } = registration.definition;
    if (checks.length > MAX_CHECKS) {
      throw invalidArgument([
        { field: "Checks", description: `${checks.length} are more than ${MAX_CHECKS}` },
      ]);
    }
    this.#registration = registration;
    this.place = place;
    this.caller = caller;
    if (MachineCheck.isNeededBy(registration))
      this.#machine = new MachineCheck(registration, options);
    const last = new Map(registration.results);
    this.checks = new Map(
      checks.map((check) => [check.id, new RunningCheck(check, last.get(check.id), options)]),
    );
  }

  /** The registration with the current check results. */
  get registration(): ConsulRegistration {
    const results = Array.from(this.checks, ([id, { result }]) => [id, result] as const);
    if (this.#machine !== undefined) results.push([MACHINE_CHECK_ID, this.#machine.result]);
    const callerServices = callerServicesToSave(this.caller);
    return { ...this.#registration, caller: this.caller.name, callerServices, results };
  }

  /** @returns whether the registration had a reason for maintenance */
  forgetMaintenance(): boolean {
    const { maintenance, nodeMaintenance, ...rest } = this.#registration;
    if ((maintenance ?? nodeMaintenance) === undefined) return false;
    this.#registration = rest;
    return true;
  }

  /** @param isTakenOver whether the service is part of a bulk takeover from an earlier run or another replica */
  start(isTakenOver: boolean): void {
    for (const check of this.checks.values()) check.start(isTakenOver);
    this.#machine?.start(isTakenOver);
  }

  stop(): void {
    for (const check of this.checks.values()) check.stop();
    this.#machine?.stop();
  }
}
