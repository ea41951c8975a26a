import type { AttachSession, HealthReport } from "../../../api/registry-service.ts";
import type { OpenAttachSession } from "../../../registry/attach-sessions.ts";
import type { AttachSink, DeregisterResult } from "../../../registry/attach-sink.ts";
import type { RegisterInput } from "../../../registry/core/admission.ts";
import type { InstanceRecord } from "../../../registry/core/record.ts";
import type { LeaseKey } from "../../../registry/core/registry.ts";
import { checkBatchLimit } from "../../../shared/core/batch-limit.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { Guard } from "../rights/guard.ts";

/** An Attach session that applies the same access checks as the equivalent unary calls. */
export class AttachAccess implements AttachSession {
  readonly id: string;
  readonly #guard: Guard;
  readonly #caller: Principal;
  readonly #session: OpenAttachSession;
  readonly #release: () => void;
  readonly #isLocal: boolean;

  constructor(guard: Guard, caller: Principal, sink: AttachSink, open: () => OpenAttachSession) {
    this.#guard = guard;
    this.#caller = caller;
    this.#isLocal = sink.isLocal === true;
    const end = (): void => (sink.revoke ? sink.revoke() : sink.end());
    const stream = { caller, end, isUnchanged: () => this.#mayKeepAll() };
    [this.#session, this.#release] = guard.hold(stream, open, !this.#isLocal);
    this.id = this.#session.id;
  }

  register<Item>(
    batch: readonly Item[],
    read: (item: Item, index: number) => RegisterInput,
  ): (InstanceRecord | MeshError)[] {
    checkBatchLimit(batch.length, "register.registrations");
    const register = (input: RegisterInput): InstanceRecord => {
      if (!this.#isLocal) this.#guard.rights.charge(this.#caller);
      return this.#session.register(input);
    };
    const results = batch.map((item, index) => {
      try {
        const readIt = () => read(item, index);
        return this.#guard.admit(this.#caller, readIt, register, this.#isLocal);
      } catch (error) {
        if (error instanceof MeshError) return error;
        throw error;
      }
    });
    this.#session.flush();
    return results;
  }

  get isShared(): boolean {
    return this.#session.isShared;
  }

  beat(): void {
    this.#session.beat();
  }

  setHealth(reports: readonly HealthReport[]): void {
    checkBatchLimit(reports.length, "health.reports");
    for (const { lease } of reports) this.#guard.allowInstance(this.#caller, "register", lease);
    for (const { lease, health } of reports) this.#session.setHealth(lease, health);
    this.#session.flush();
  }

  async deregister(leases: readonly LeaseKey[]): Promise<DeregisterResult[]> {
    checkBatchLimit(leases.length, "deregister.leases");
    for (const lease of leases) this.#guard.allowInstance(this.#caller, "deregister", lease);
    return this.#session.deregister(leases);
  }

  closed(): void {
    this.#release();
    this.#session.closed();
  }

  /** @throws MeshError if the caller is not currently allowed to register one of the session's instances */
  #mayKeepAll(): boolean {
    for (const { service, instance } of this.#session.records()) {
      this.#guard.allow(this.#caller, "register", service.key);
      if (!this.#isLocal)
        this.#guard.rights.checkAddress(this.#caller, service.key, instance.address);
    }
    return true;
  }
}
