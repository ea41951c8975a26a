import type { InstanceId, RegistrationId, ServiceKey } from "../../../../core/model/names.ts";
import { invalidArgument } from "../../../../core/model/violations.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import { MAX_CHECKS } from "./check-definition.ts";
import { joinedFor, type Registration } from "./registration.ts";
import { type CheckOptions, RunningCheck } from "./running-check.ts";

/** Where a Consul client's service is in the mesh. */
export interface Place {
  readonly service: ServiceKey;
  readonly instanceId: InstanceId;
  /** `""` for a new one. */
  readonly registrationId: RegistrationId | "";
}

/** A service whose lease this replica keeps, with its running checks. */
export class KeptService {
  readonly caller: Principal;
  readonly checks: ReadonlyMap<string, RunningCheck>;
  place: Place;
  /** When its record was written last (monotonic). */
  writtenAtMs = 0;
  /** When it was registered here, or the status of a check changed (monotonic). */
  changedAtMs = Number.NEGATIVE_INFINITY;
  /** Its program may be speaking to a replica that this one does not hear: see `Attachment.isProvisional`. */
  isProvisional = false;
  /** When it was taken from another replica, until all know that: reports may still go to that one. */
  takenAtMs: number | undefined;
  /** The output of a check has changed since. */
  hasNewOutput = false;
  readonly #registration: Registration;

  /** @throws MeshError INVALID_ARGUMENT for too many checks */
  constructor(registration: Registration, place: Place, caller: Principal, options: CheckOptions) {
    const { checks } = registration.definition;
    if (checks.length > MAX_CHECKS) {
      throw invalidArgument([
        { field: "Checks", description: `${checks.length} are more than ${MAX_CHECKS}` },
      ]);
    }
    this.#registration = registration;
    this.place = place;
    this.caller = caller;
    const last = new Map(registration.results);
    this.checks = new Map(
      checks.map((check) => [check.id, new RunningCheck(check, last.get(check.id), options)]),
    );
  }

  /** With the present results. */
  get registration(): Registration {
    const results = Array.from(this.checks, ([id, { result }]) => [id, result] as const);
    const callerServices = joinedFor(this.caller);
    return { ...this.#registration, caller: this.caller.name, callerServices, results };
  }

  /** @param isTakenOver with many others, from an earlier run or another replica */
  start(isTakenOver: boolean): void {
    for (const check of this.checks.values()) check.start(isTakenOver);
  }

  stop(): void {
    for (const check of this.checks.values()) check.stop();
  }
}
