import type { RemovalReason } from "../../shared/core/endpoint.ts";
import { formatAddress, type Instance, type ServiceDefaults } from "../../shared/core/instance.ts";
import type { RegistrationId, ServiceKey } from "../../shared/core/names.ts";
import type { ValidInstance } from "../../shared/core/validate-instance.ts";
import {
  compareProcesses,
  FINAL_GENERATION,
  type InstanceState,
  type ProcessState,
  servedProcessOf,
} from "./instance-state.ts";
import type { InstanceRecord, RegisteredService } from "./record.ts";

export interface RegistryLimits {
  /** Limited because every replica holds all records in memory. 250,000 records take about 200 MB. */
  readonly maxInstances: number;
  /** Limited because every agent that watches a service holds all its endpoints. */
  readonly maxInstancesPerService: number;
  readonly maxServices: number;
}

export const DEFAULT_REGISTRY_LIMITS: RegistryLimits = {
  maxInstances: 250_000,
  maxInstancesPerService: 20_000,
  maxServices: 50_000,
};

export interface RegisterInput {
  readonly instance: ValidInstance;
  readonly defaults: ServiceDefaults | undefined;
  /** The time of the process's first registration, possibly at another replica, as claimed by the client. */
  readonly firstRegisteredHlc?: number;
  /** How long ago the client first sent this registration without getting an answer. A replica may have accepted it. */
  readonly unansweredMs?: number;
  /** The time since the application's process started, if the client is another process. */
  readonly processAgeMs?: number;
  /** The client's machine tag, for a loopback address in a registration without an id. */
  readonly machine?: string;
  /** See `Attachment.isProvisional`. */
  readonly isProvisional?: boolean;
}

/** Why a registration was refused; clients must handle each kind. */
export type RegisterRefusal =
  /** Another process holds the id. The rejected process may register again once that process is gone. */
  | { readonly kind: "superseded"; readonly message: string }
  /** Final: an operator evicted the process, or a client deregistered it. */
  | { readonly kind: "ended"; readonly message: string }
  /** The attachment ended: the client may register again with a higher generation. */
  | { readonly kind: "stale-generation"; readonly atLeast: number; readonly message: string }
  /** This replica cannot verify the process's registration time. Another replica may be able to. */
  | { readonly kind: "undated"; readonly message: string }
  | { readonly kind: "limit"; readonly subject: string; readonly message: string };

export type RegisterResult =
  { readonly kind: "registered"; readonly record: InstanceRecord } | RegisterRefusal;

export interface RegistrationCandidate {
  readonly key: ServiceKey;
  readonly instance: Instance;
  readonly registrationId: RegistrationId;
  readonly state: InstanceState;
  /** The time of the process's first registration, from the client or this replica; `undefined` for a new process. */
  readonly firstHlc: number | undefined;
}

/** Returns the client's generation. A manual registration keeps its current generation, or gets the next after expiry. */
function generationOf({ generation }: Instance, known: ProcessState | undefined): number {
  if (generation > 0) return generation;
  return known?.attachment?.instance.generation ?? (known?.end?.generation ?? 0) + 1;
}

/** Fills in the registration id and generation. Reuses the registry's existing name strings to save memory. */
export function withRegistryFields(
  instance: Instance,
  { namespace, name }: RegisteredService,
  registrationId: RegistrationId,
  known: ProcessState | undefined,
): Instance {
  const whole: Instance = {
    namespace,
    service: name,
    id: known?.attachment?.instance.id ?? instance.id,
    address: instance.address,
    ports: instance.ports,
    weight: instance.weight,
    priority: instance.priority,
    locality: instance.locality,
    metadata: instance.metadata,
    health: instance.health,
    registrationId,
    generation: generationOf(instance, known),
    leaseMs: instance.leaseMs,
  };
  const { native, registeredBy } = instance;
  const owned = registeredBy === undefined ? whole : { ...whole, registeredBy };
  return native === undefined ? owned : { ...owned, native };
}

export function findRegisterConflict(
  candidate: RegistrationCandidate,
): RegisterRefusal | undefined {
  const { key, instance, registrationId, state, firstHlc } = candidate;
  const name = `${key}/${instance.id}`;
  const known = state.find((process) => process.registrationId === registrationId);
  const holder = servedProcessOf(state);
  if (known?.end?.generation === FINAL_GENERATION) {
    const { reason } = known.end;
    const kind = reason === "superseded" ? "superseded" : "ended";
    return { kind, message: endedMessage(name, reason, holder) };
  }
  const { generation } = instance;
  const [newest] = state;
  if (newest !== undefined && newest !== known && firstHlc !== undefined) {
    const isOlder = compareProcesses({ firstHlc, registrationId }, newest) < 0;
    if (isOlder) return { kind: "superseded", message: endedMessage(name, "superseded", holder) };
  }
  if (generation === 0 || known === undefined) return undefined;
  const attached = known.attachment?.instance.generation ?? 0;
  const ended = known.end?.generation ?? 0;
  if (generation < attached) {
    return stale(`${name} is attached in generation ${attached}`, attached + 1);
  }
  if (generation > ended || generation === attached) return undefined;
  return stale(`the lease of ${name} ended in generation ${ended}`, ended + 1);
}

export function checkRegistryLimits(
  registry: { readonly instanceCount: number; readonly usedServiceCount: number },
  limits: RegistryLimits,
  key: ServiceKey,
  service: RegisteredService | undefined,
  memoryRefusal?: string,
): RegisterRefusal | undefined {
  if (memoryRefusal !== undefined) return limit("memory", memoryRefusal);
  const { maxInstances, maxInstancesPerService, maxServices } = limits;
  const count = service?.records.size ?? 0;
  if (registry.instanceCount >= maxInstances) {
    return limit("instances", `this replica holds ${maxInstances} instances already`);
  }
  if (count === 0 && registry.usedServiceCount >= maxServices) {
    return limit("services", `this replica holds ${maxServices} services already`);
  }
  if (count >= maxInstancesPerService) {
    return limit(key, `${key} has ${maxInstancesPerService} instances already`);
  }
  return undefined;
}

function stale(what: string, atLeast: number): RegisterRefusal {
  const message = `${what}; register again with generation ${atLeast}`;
  return { kind: "stale-generation", atLeast, message };
}

function endedMessage(
  name: string,
  reason: RemovalReason,
  holder: ProcessState | undefined,
): string {
  const instance = holder?.attachment?.instance;
  const by =
    instance === undefined
      ? "the id is free now"
      : `registration ${instance.registrationId} at ${formatAddress(instance.address, instance.ports[0]?.port ?? 0)} holds the id now`;
  if (reason === "superseded")
    return `this registration of ${name} was superseded; ${by}; if both processes should run, give each its own id`;
  return `this registration of ${name} was ${reason} and cannot come back; ${by}; restart the process, or give it an id of its own`;
}

function limit(subject: string, message: string): RegisterRefusal {
  return { kind: "limit", subject, message };
}
