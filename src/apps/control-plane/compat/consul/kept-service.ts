import { instanceIdOf, serviceKeyOf } from "../../../../core/consul/names.ts";
import type { RegistrationId, ServiceKey } from "../../../../core/model/names.ts";
import { invalidArgument } from "../../../../core/model/violations.ts";
import type { RegisterInput } from "../../../../core/registry/admission.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import { type CheckDefinition, MAX_CHECKS } from "./check-definition.ts";
import { registrationOf } from "./consul-instance.ts";
import type { KeptFacts } from "./consul-views.ts";
import { type CheckOptions, type CheckResult, RunningCheck } from "./running-check.ts";
import type { ServiceDefinition } from "./service-definition.ts";

/** A service as the agent's file has it. */
export interface SavedService {
  readonly definition: ServiceDefinition;
  /** The name of the caller that registered it. */
  readonly caller: string;
  readonly registrationId: RegistrationId | "";
  /** By the ids of its checks. */
  readonly results: readonly (readonly [string, CheckResult])[];
  readonly drainReason: string;
}

/** A service that Consul's agent keeps registered, with its checks. */
export class KeptService {
  readonly caller: Principal;
  readonly definition: ServiceDefinition;
  readonly service: ServiceKey;
  readonly checks: ReadonlyMap<string, RunningCheck>;
  registrationId: RegistrationId | "";
  /** Why it is in maintenance, as its operator said. */
  drainReason: string;

  /** @throws MeshError INVALID_ARGUMENT for too many checks */
  constructor(saved: SavedService, caller: Principal, options: CheckOptions) {
    const { definition, results } = saved;
    if (definition.checks.length > MAX_CHECKS) {
      const description = `${definition.checks.length} are more than ${MAX_CHECKS}`;
      throw invalidArgument([{ field: "Checks", description }]);
    }
    this.caller = caller;
    this.definition = definition;
    this.service = serviceKeyOf(definition.name);
    this.registrationId = saved.registrationId;
    this.drainReason = saved.drainReason;
    const last = new Map(results);
    const runningCheck = (check: CheckDefinition) =>
      new RunningCheck(check, last.get(check.id), options);
    this.checks = new Map(definition.checks.map((check) => [check.id, runningCheck(check)]));
  }

  get instanceId() {
    return instanceIdOf(this.definition.id);
  }

  get saved(): SavedService {
    const { definition, caller, registrationId, drainReason } = this;
    const results = Array.from(this.checks, ([id, { result }]) => [id, result] as const);
    return { definition, caller: caller.name, registrationId, results, drainReason };
  }

  /** Its instance as it is now. @throws MeshError INVALID_ARGUMENT */
  registration(agent: string): RegisterInput {
    const statuses = Array.from(this.checks.values(), ({ result }) => result.status);
    return registrationOf(this.definition, {
      agent,
      statuses,
      registrationId: this.registrationId,
    });
  }

  /** For answers. */
  get facts(): KeptFacts {
    const checks = Array.from(this.checks.values(), ({ definition, result }) => ({
      CheckID: definition.id,
      Name: definition.name,
      Status: result.status,
      Notes: definition.notes,
      Output: result.output,
    }));
    return { checks, drainReason: this.drainReason };
  }

  /** @param isRestored with all others of the last run */
  start(isRestored: boolean): void {
    for (const check of this.checks.values()) check.start(isRestored);
  }

  /** Its program registered it again, which is a sign of life. */
  repeated(): void {
    for (const check of this.checks.values()) check.expireLater();
  }

  stop(): void {
    for (const check of this.checks.values()) check.stop();
  }
}
