import { instanceIdOf } from "../../../../core/consul/names.ts";
import type { Endpoint } from "../../../../core/model/endpoint.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import {
  DEFAULT_NAMESPACE,
  type InstanceId,
  type ServiceKey,
} from "../../../../core/model/names.ts";
import type { Random } from "../../../../core/model/random.ts";
import { echo } from "../../../../core/model/text.ts";
import { invalidArgument } from "../../../../core/model/violations.ts";
import type { LeaseKey } from "../../../../core/registry/registry.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Log } from "../../../../ports/log.ts";
import type { Prober } from "../../../../ports/prober.ts";
import type { RegistryService } from "../../../../ports/registry-service.ts";
import type { SavedBody } from "../../../../ports/saved-body.ts";
import { AgentSessions } from "./agent-sessions.ts";
import type { CheckDefinition } from "./check-definition.ts";
import type { KeptFacts } from "./consul-views.ts";
import { KeptService, type SavedService } from "./kept-service.ts";
import type { CheckResult } from "./running-check.ts";
import { SavedServices } from "./saved-services.ts";
import { named, type ServiceDefinition } from "./service-definition.ts";

export interface ConsulAgentOptions {
  readonly registry: RegistryService;
  readonly clock: Clock;
  readonly random: Random;
  readonly prober: Prober;
  readonly log: Log;
  /** Where its services survive a restart; left out when they do not. */
  readonly memory?: SavedBody | undefined;
}

/**
 * What Consul's agent does for the programs of its machine, here for those of any: it keeps registered what they registered once,
 * and runs the checks.
 */
export class ConsulAgent {
  readonly #options: ConsulAgentOptions;
  readonly #sessions: AgentSessions;
  readonly #saved: SavedServices;
  readonly #services = new Map<InstanceId, KeptService>();
  /** By the id of the check. */
  readonly #checked = new Map<string, KeptService>();

  constructor(options: ConsulAgentOptions) {
    this.#options = options;
    this.#saved = new SavedServices(options, () => Array.from(this.services, ({ saved }) => saved));
    this.#sessions = new AgentSessions({
      ...options,
      find: ({ instanceId, registrationId }) => {
        const kept = this.#services.get(instanceId);
        return kept?.registrationId === registrationId ? kept : undefined;
      },
      forget: (kept) => this.#forget(kept),
    });
  }

  /** Brings back the services of its last run. */
  start(): void {
    for (const saved of this.#saved.load()) {
      const kept = this.#newService(saved, { name: saved.caller, peer: "the state directory" });
      this.#sessions.restored(kept);
      this.#keep(kept, true);
    }
  }

  /** Its services stay registered until their leases run out. */
  async stop(): Promise<void> {
    for (const kept of this.services) kept.stop();
    this.#sessions.stop();
    await this.#saved.flush();
  }

  get services(): Iterable<KeptService> {
    return this.#services.values();
  }

  find(id: string): KeptService | undefined {
    return this.#services.get(instanceIdOf(id));
  }

  /** @throws MeshError INSTANCE_NOT_FOUND */
  known(id: string): KeptService {
    const kept = this.find(id);
    if (kept !== undefined) return kept;
    throw unknownService(id);
  }

  /** What it knows of an instance that it keeps. */
  factsOf({ id, registrationId }: Endpoint): KeptFacts | undefined {
    const kept = this.#services.get(id);
    return kept?.registrationId === registrationId ? kept.facts : undefined;
  }

  /**
   * Registers a service, or replaces the one with its ID. Waits for the disk, because programs register only once; a write
   * that fails is logged and repeated, and does not keep the program from starting.
   * @param isWhole its former checks end; otherwise those with other IDs stay, as Consul has it
   * @throws MeshError when it is refused; the former one stays then
   */
  async register(
    caller: Principal,
    definition: ServiceDefinition,
    isWhole: boolean,
  ): Promise<void> {
    const former = this.find(definition.id);
    const ids = new Set(definition.checks.map(({ id }) => id));
    const others = isWhole
      ? []
      : (former?.definition.checks ?? []).filter(({ id }) => !ids.has(id));
    const whole = { ...definition, checks: [...definition.checks, ...others] };
    this.#replace(caller, whole, former);
    if (former !== undefined && former.service !== this.find(definition.id)?.service) {
      const { service, instanceId, registrationId } = former;
      await this.#options.registry.deregister(caller, { service, instanceId, registrationId });
    }
    await this.#saved.flush();
  }

  /** Ends a service, wherever it was registered. @throws MeshError INSTANCE_NOT_FOUND */
  async deregister(caller: Principal, id: string): Promise<void> {
    const kept = this.find(id);
    const lease = this.#leaseOf(caller, id);
    try {
      await this.#options.registry.deregister(caller, lease);
    } catch (error) {
      const isGone = error instanceof MeshError && error.code === "INSTANCE_NOT_FOUND";
      if (kept === undefined || !isGone) throw error;
    }
    if (kept !== undefined && this.find(id) === kept) this.#forget(kept);
    await this.#saved.flush();
  }

  /** Drains a service, or ends that. Does not wait until no agent uses it. @throws MeshError */
  async setMaintenance(
    caller: Principal,
    id: string,
    { isOn, reason, signal }: { isOn: boolean; reason: string; signal: AbortSignal },
  ): Promise<void> {
    const lease = this.#leaseOf(caller, id);
    const { registry } = this.#options;
    const about: Pick<KeptService, "drainReason"> = this.find(id) ?? { drainReason: "" };
    const { drainReason } = about;
    // First, because answers are made as soon as it is drained.
    about.drainReason = isOn ? reason : "";
    try {
      if (isOn) await registry.drain(caller, lease, 0, signal);
      else await registry.undrain(caller, lease);
    } catch (error) {
      about.drainReason = drainReason;
      throw error;
    }
    this.#saved.changed();
  }

  /** Adds a check to a service, or replaces the one with its ID. @throws MeshError */
  async addCheck(caller: Principal, serviceId: string, check: CheckDefinition): Promise<void> {
    const kept = this.known(serviceId);
    const { definition } = kept;
    const [added = check] = named([check], serviceId, definition.name);
    const others = definition.checks.filter(({ id }) => id !== added.id);
    this.#replace(caller, { ...definition, checks: [...others, added] }, kept);
    await this.#saved.flush();
  }

  /** @throws MeshError INSTANCE_NOT_FOUND */
  async removeCheck(caller: Principal, checkId: string): Promise<void> {
    const kept = this.#ownerOf(checkId);
    const { definition } = kept;
    const checks = definition.checks.filter(({ id }) => id !== checkId);
    this.#replace(caller, { ...definition, checks }, kept);
    await this.#saved.flush();
  }

  /** What a program says of its TTL check: a sign of life, which needs the same right as a renewal. @throws MeshError */
  async report(caller: Principal, checkId: string, result: CheckResult): Promise<void> {
    const { checks, service, instanceId, registrationId } = this.#ownerOf(checkId);
    const check = checks.get(checkId);
    if (check?.definition.ttlMs === undefined) {
      const description = `${echo(checkId)} has no TTL: the server probes it, and takes no reports`;
      throw invalidArgument([{ field: "CheckID", description }]);
    }
    const renewal = this.#options.registry.renew(caller, [{ service, instanceId, registrationId }]);
    check.report(result);
    // The agent keeps the lease anyway: this replica need not know yet what became of it.
    await Promise.resolve(renewal).catch(() => undefined);
  }

  #replace(caller: Principal, definition: ServiceDefinition, former?: KeptService): void {
    if (former?.caller.name === caller.name && isSame(former.definition, definition)) {
      // Some programs register again and again: their checks go on.
      this.#sessions.register(former);
      former.repeated();
      return;
    }
    const { results = [], drainReason = "" } = former?.saved ?? {};
    const saved = { definition, caller: caller.name, results, drainReason };
    const kept = this.#newService({ ...saved, registrationId: "" }, caller);
    this.#sessions.register(kept);
    if (former !== undefined) this.#forget(former);
    this.#keep(kept);
    this.#saved.changed();
  }

  #newService(saved: SavedService, caller: Principal): KeptService {
    const { clock, random, prober, log } = this.#options;
    const kept: KeptService = new KeptService(saved, caller, {
      ...{ clock, random, prober },
      changed: () => {
        this.#sessions.changed(kept);
        this.#saved.changed();
      },
      givenUp: () => {
        const { id, name } = kept.definition;
        log.warn({ service: name, id }, "was critical for too long and is deregistered");
        this.deregister(caller, id).catch((err: unknown) =>
          log.warn({ err, service: name, id }, "could not be deregistered"),
        );
      },
    });
    return kept;
  }

  #keep(kept: KeptService, isRestored = false): void {
    this.#services.set(kept.instanceId, kept);
    for (const id of kept.checks.keys()) this.#checked.set(id, kept);
    kept.start(isRestored);
  }

  #forget(kept: KeptService): void {
    kept.stop();
    this.#sessions.forgotten(kept);
    this.#services.delete(kept.instanceId);
    for (const id of kept.checks.keys()) {
      if (this.#checked.get(id) === kept) this.#checked.delete(id);
    }
    this.#saved.changed();
  }

  #ownerOf(checkId: string): KeptService {
    const kept = this.#checked.get(checkId);
    if (kept !== undefined) return kept;
    const message = `Unknown check ID ${echo(checkId)}: this server runs no such check; register its service again`;
    throw new MeshError("INSTANCE_NOT_FOUND", message);
  }

  /** Programs name the instance alone, and may have registered it at another replica. */
  #leaseOf(caller: Principal, id: string): LeaseKey {
    const instanceId = instanceIdOf(id);
    const service = this.find(id)?.service ?? this.#serviceWith(caller, id, instanceId);
    return { service, instanceId, registrationId: "" };
  }

  #serviceWith(caller: Principal, id: string, instanceId: InstanceId): ServiceKey {
    const { registry } = this.#options;
    const found: ServiceKey[] = [];
    let token = "";
    do {
      const page = registry.listServices(caller, DEFAULT_NAMESPACE, { size: 1_000, token });
      for (const { key, records } of page.items) if (records.get(instanceId)) found.push(key);
      token = page.nextPageToken;
    } while (token !== "");
    const [service] = found;
    if (service === undefined) throw unknownService(id);
    if (found.length === 1) return service;
    const description = `${found.join(", ")} each have ${echo(id)}; use \`weir evict\` or \`weir drain\``;
    throw invalidArgument([{ field: "ID", description }]);
  }
}

/** They are saved as JSON, too. */
function isSame(one: ServiceDefinition, other: ServiceDefinition): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

function unknownService(id: string): MeshError {
  const message = `Unknown service ID ${echo(id)}. Ensure that the service ID is passed, not the service name.`;
  return new MeshError("INSTANCE_NOT_FOUND", message);
}
