import type { DrainQuestion } from "../discovery/core/drain-state/drain-question.ts";
import type { ReplicaKnowledge } from "../discovery/core/replica-knowledge.ts";
import type { LeaseKey } from "../registry/core/registry.ts";
import { findRecord } from "../registry/find-record.ts";
import type { JournaledRegistry } from "../registry/journaled-registry.ts";

/**
 * Starts or cancels an operator's drain, and resolves once that is on disk. Any replica can do so for any registration.
 * @returns the drain to wait for
 * @throws MeshError
 */
export async function recordDrain(
  { registry, knowledge }: { registry: JournaledRegistry; knowledge: ReplicaKnowledge },
  lease: LeaseKey,
  isDraining: boolean,
): Promise<DrainQuestion> {
  const record = findRecord(registry.records, lease, knowledge.canReportNotFound);
  const { service, id: instanceId, instance } = record;
  const { registrationId } = instance;
  // A process that drains itself names its registration.
  const operatorRevision = await registry.setDraining(
    record,
    isDraining,
    lease.registrationId === "",
  );
  return { service: service.key, instanceId, registrationId, operatorRevision };
}
