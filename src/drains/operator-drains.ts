import type { DrainQuestion } from "../discovery/core/drain-state/drain-question.ts";
import type { ReplicaKnowledge } from "../discovery/core/replica-knowledge.ts";
import type { LeaseKey } from "../registry/core/registry.ts";
import { findRecord } from "../registry/find-record.ts";
import type { JournaledRegistry } from "../registry/journaled-registry.ts";

/** Records an operator's drain or undrain. Any replica can do so for any registration. */
export class DrainRecorder {
  readonly #registry: JournaledRegistry;
  readonly #knowledge: ReplicaKnowledge;

  constructor(registry: JournaledRegistry, knowledge: ReplicaKnowledge) {
    this.#registry = registry;
    this.#knowledge = knowledge;
  }

  /** Starts or cancels a drain, and resolves once that is on disk. @returns the drain to wait for @throws MeshError */
  async set(lease: LeaseKey, isDraining: boolean): Promise<DrainQuestion> {
    const record = findRecord(this.#registry.records, lease, this.#knowledge.canReportNotFound);
    const { service, id: instanceId, instance } = record;
    const { registrationId } = instance;
    // A process that drains itself names its registration.
    const operatorRevision = await this.#registry.setDraining(
      record,
      isDraining,
      lease.registrationId === "",
    );
    return { service: service.key, instanceId, registrationId, operatorRevision };
  }
}
