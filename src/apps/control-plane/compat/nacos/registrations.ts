import { MeshError } from "../../../../core/model/mesh-error.ts";
import type { InstanceId, RegistrationId, ServiceKey } from "../../../../core/model/names.ts";
import type { RegisterInput } from "../../../../core/registry/admission.ts";
import type { LeaseKey } from "../../../../core/registry/registry.ts";
import type { AttachSession, NoticeKind } from "../../../../ports/registry-service.ts";
import { idOf, registrationOf } from "./instances.ts";
import type { NacosName } from "./names.ts";
import type { NacosInstance } from "./requests.ts";

type Published = Map<InstanceId, RegisterInput>;

/** What one client registered: its leases live while it speaks. */
export class Registrations {
  readonly #session: AttachSession;
  readonly #published = new Map<ServiceKey, Published>();
  /** Without a lease of this replica: registered again when the client speaks. */
  readonly #lost = new Set<LeaseKey>();

  constructor(session: AttachSession) {
    this.#session = session;
  }

  /** As in Nacos, a client has one set of instances in a service, which a new one replaces. @throws MeshError */
  async publish(
    service: ServiceKey,
    name: NacosName,
    instances: readonly NacosInstance[],
  ): Promise<void> {
    const known: Published = this.#published.get(service) ?? new Map();
    const wanted = instances.map((instance) => {
      const process = known.get(idOf(instance))?.instance.registrationId;
      return registrationOf(
        service,
        name,
        process ?? (crypto.randomUUID() as RegistrationId),
        instance,
      );
    });
    const results = this.#session.register(wanted, (input) => input);
    for (const [i, input] of wanted.entries()) {
      if (!(results[i] instanceof MeshError)) known.set(input.instance.id, input);
    }
    if (known.size > 0) this.#published.set(service, known);
    const refusal = results.find((result) => result instanceof MeshError);
    if (refusal !== undefined) throw refusal;
    const ids = new Set(wanted.map(({ instance }) => instance.id));
    await this.#remove(
      service,
      [...known.keys()].filter((id) => !ids.has(id)),
    );
  }

  /** The client lives. */
  beat(): void {
    this.#session.beat();
    for (const lease of this.#lost) this.#takeBack(lease);
  }

  noticed(lease: LeaseKey, kind: NoticeKind): void {
    if (kind !== "evicted") this.#lost.add(lease);
  }

  /** @param hasLeft without it, another connection of the client may take over */
  async closed(hasLeft: boolean): Promise<void> {
    try {
      const all = hasLeft ? [...this.#published] : [];
      await Promise.all(all.map(([service, known]) => this.#remove(service, [...known.keys()])));
    } finally {
      this.#session.closed();
    }
  }

  #takeBack(lease: LeaseKey): void {
    const known = this.#published.get(lease.service);
    const input = known?.get(lease.instanceId);
    const [result] = input === undefined ? [] : this.#session.register([input], (one) => one);
    if (result instanceof MeshError && result.code !== "EVICTED") return;
    this.#lost.delete(lease);
    if (input === undefined || result === undefined || result instanceof MeshError) return;
    // One that was superseded returns under another id.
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
