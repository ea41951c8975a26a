import type { AttachSession, RegistryService } from "../../../../api/registry-service.ts";
import type { SessionNoticeKind } from "../../../../registry/attach-sink.ts";
import type { RegisterInput } from "../../../../registry/core/admission.ts";
import type { LeaseKey } from "../../../../registry/core/registry.ts";
import { isThisMachine } from "../../../../shared/core/loopback.ts";
import { withMachineTag } from "../../../../shared/core/machine-tag.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { InstanceId, RegistrationId, ServiceKey } from "../../../../shared/core/names.ts";
import { nacosInstanceId, registrationOf } from "./instances.ts";
import { decodeNativeField, type NacosName } from "./names.ts";
import type { NacosInstance } from "./requests.ts";

type Published = Map<InstanceId, RegisterInput>;
type LostInstance = Pick<LeaseKey, "service" | "instanceId">;

function keyOf({ service, instanceId }: LostInstance): string {
  return `${service}/${instanceId}`;
}

/**
 * The registry refuses a registration with this code only when the replica was just paused. A Nacos client would not retry,
 * but report the error and abort its program's start.
 */
function isPostponed(result: unknown): boolean {
  return result instanceof MeshError && result.code === "NOT_SYNCED";
}

function isRefusal(result: unknown): result is MeshError {
  return result instanceof MeshError && !isPostponed(result);
}

/** The instances that one Nacos client registered. Every message from the client renews their leases. */
export class NacosRegistrations {
  readonly #session: AttachSession;
  readonly #published = new Map<ServiceKey, Published>();
  /** The leases that this replica lost or postponed. They are registered again at the client's next message. */
  readonly #lost = new Map<string, LostInstance>();

  readonly #registry: Pick<RegistryService, "holderOf">;
  readonly #machine: string;

  /** @param machine the client's machine tag, for loopback addresses */
  constructor(
    session: AttachSession,
    registry: Pick<RegistryService, "holderOf">,
    machine: string,
  ) {
    this.#machine = machine;
    this.#session = session;
    this.#registry = registry;
  }

  /** Replaces the client's set of instances in a service, as Nacos does. @throws MeshError */
  async publish(
    service: ServiceKey,
    name: NacosName,
    instances: readonly NacosInstance[],
  ): Promise<void> {
    const known: Published = this.#published.get(service) ?? new Map();
    const wanted = instances.map((instance) => {
      const id = nacosInstanceId(instance);
      const process = known.get(id)?.instance.registrationId ?? this.#drainedProcess(service, id);
      const machine = isThisMachine(instance.ip) ? this.#machine : "";
      return registrationOf(
        service,
        name,
        process ?? (withMachineTag(crypto.randomUUID(), machine) as RegistrationId),
        instance,
      );
    });
    const results = this.#session.register(wanted, (input) => input);
    for (const [i, input] of wanted.entries()) {
      const lease = { service, instanceId: input.instance.id };
      if (isPostponed(results[i])) this.#lost.set(keyOf(lease), lease);
      if (!isRefusal(results[i])) known.set(lease.instanceId, input);
    }
    if (known.size > 0) this.#published.set(service, known);
    const refusal = results.find(isRefusal);
    if (refusal !== undefined) throw refusal;
    const ids = new Set(wanted.map(({ instance }) => instance.id));
    await this.#remove(
      service,
      [...known.keys()].filter((id) => !ids.has(id)),
    );
  }

  /** Renews the client's leases, and registers lost instances again. */
  beat(): void {
    this.#session.beat();
    for (const lease of this.#lost.values()) this.#takeBack(lease);
  }

  handleLeaseNotice(lease: LeaseKey, kind: SessionNoticeKind): void {
    if (kind !== "evicted") this.#lost.set(keyOf(lease), lease);
  }

  /** @param hasLeft deregisters the instances; otherwise they remain for the client's next connection */
  async closed(hasLeft: boolean): Promise<void> {
    try {
      const all = hasLeft ? [...this.#published] : [];
      await Promise.all(all.map(([service, known]) => this.#remove(service, [...known.keys()])));
    } finally {
      this.#session.closed();
    }
  }

  /**
   * A client that has reconnected continues a drained registration, because a new one would end the drain. The registration of
   * a program that has exited is gone, because its connection has closed.
   */
  #drainedProcess(service: ServiceKey, id: InstanceId): RegistrationId | undefined {
    const holder = this.#registry.holderOf(service, id);
    const isOfNacos = decodeNativeField(holder?.instance.native) !== undefined;
    return holder?.isDraining && isOfNacos ? holder.instance.registrationId : undefined;
  }

  #takeBack(lease: LostInstance): void {
    const known = this.#published.get(lease.service);
    const input = known?.get(lease.instanceId);
    const [result] = input === undefined ? [] : this.#session.register([input], (one) => one);
    if (result instanceof MeshError && result.code !== "EVICTED") return;
    this.#lost.delete(keyOf(lease));
    if (input === undefined || result === undefined || result instanceof MeshError) return;
    // A superseded instance gets a new registration id.
    const { registrationId } = result.instance;
    known?.set(lease.instanceId, { ...input, instance: { ...input.instance, registrationId } });
  }

  async #remove(service: ServiceKey, ids: readonly InstanceId[]): Promise<void> {
    const known = this.#published.get(service);
    if (known === undefined || ids.length === 0) return;
    const leases = ids.map((instanceId): LeaseKey => {
      const registrationId = known.get(instanceId)?.instance.registrationId ?? "";
      known.delete(instanceId);
      return { service, instanceId, registrationId };
    });
    if (known.size === 0) this.#published.delete(service);
    await this.#session.deregister(leases);
  }
}
