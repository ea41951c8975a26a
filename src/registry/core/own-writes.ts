import type { RemovalReason } from "../../shared/core/endpoint.ts";
import type { Instance } from "../../shared/core/instance.ts";
import type { ReplicaRun } from "../../shared/core/origin.ts";
import type { RegisterInput } from "./admission.ts";
import { type Attachment, FINAL_GENERATION, type ProcessState } from "./instance-state.ts";
import type { InstanceRecord } from "./record.ts";

/** Builds this replica's attachment for a registration. Its version is higher than that of the previous attachment. */
export function attachmentOf(
  instance: Instance,
  { defaults, isProvisional }: RegisterInput,
  self: ReplicaRun,
  former: Attachment | undefined,
): Attachment {
  // If the client moved here from another replica without a new generation, this replica takes over the lease.
  const isTakeover =
    former?.instance.generation === instance.generation &&
    (former.owner.replicaId !== self.replicaId || hasHigherEpoch(former, self));
  // Avoid a spread here, which would cost about 40 more bytes per attachment.
  const attachment = {
    instance,
    defaults,
    adoption: (former?.adoption ?? 0) + (isTakeover ? 1 : 0),
    owner: self,
    revision: revisionAfter(former, self),
    isSuspect: false,
  };
  return isProvisional === true ? { ...attachment, isProvisional } : attachment;
}

/**
 * Whether an earlier run of this replica wrote the attachment under a higher epoch, because its clock was ahead.
 * This run must then take the lease over, or its writes would lose every merge.
 */
export function hasHigherEpoch({ owner }: Attachment, self: ReplicaRun): boolean {
  return owner.replicaId === self.replicaId && owner.epoch > self.epoch;
}

/** Returns the next revision of an attachment; 0 if this run of this replica did not own it before. */
export function revisionAfter(former: Attachment | undefined, self: ReplicaRun): number {
  const isOwn = former?.owner.replicaId === self.replicaId && former.owner.epoch === self.epoch;
  return isOwn ? former.revision + 1 : 0;
}

export function endedProcessState(
  { process, instance, adoption }: InstanceRecord,
  reason: RemovalReason,
  hlc: number,
): ProcessState {
  const last =
    reason === "expired"
      ? { generation: instance.generation, adoption }
      : { generation: FINAL_GENERATION, adoption: 0 };
  return { ...process, attachment: undefined, end: { ...last, reason, hlc } };
}
