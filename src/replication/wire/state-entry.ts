import type {
  Attachment as AttachmentMessage,
  End as EndMessage,
  StateEntry as EntryMessage,
  Origin as OriginMessage,
  ProcessState as ProcessMessage,
} from "../../gen/weir/replication/v1/replication.ts";
import { drainDecision } from "../../registry/core/drain-decision.ts";
import {
  type Attachment,
  FINAL_GENERATION,
  type ProcessEnd,
  type ProcessState,
} from "../../registry/core/instance-state.ts";
import {
  type InstanceId,
  isInstanceId,
  isName,
  type RegistrationId,
  serviceKey,
  splitServiceKey,
} from "../../shared/core/names.ts";
import type { ReplicaRun } from "../../shared/core/origin.ts";
import { isRegistrationId } from "../../shared/core/validate-names.ts";
import { removalReasonFromWire, removalReasonToWire } from "../../shared/wire/endpoint.ts";
import {
  defaultsToWire,
  instanceToWire,
  uncheckedDefaults,
  uncheckedInstance,
} from "../../shared/wire/instance.ts";
import { malformedReplicationError, safeIntegerFromWire } from "../../shared/wire/parts.ts";
import type { StateEntry } from "../core/messages.ts";

/** The maximum length of a replica id, in characters. */
const MAX_REPLICA_ID = 128;

export function originToWire({ replicaId, epoch }: ReplicaRun): OriginMessage {
  return { replicaId, epoch: BigInt(epoch) };
}

/** @throws MeshError for a malformed origin */
export function originFromWire(message: OriginMessage | undefined): ReplicaRun {
  const { replicaId = "", epoch = 0n } = message ?? {};
  if (replicaId === "" || replicaId.length > MAX_REPLICA_ID)
    throw malformedReplicationError("an origin has no name");
  return { replicaId, epoch: safeIntegerFromWire(epoch, "epoch") };
}

export function entryToWire({ service, id, state }: StateEntry): EntryMessage {
  return { ...splitServiceKey(service), instanceId: id, processes: state.map(processToWire) };
}

/**
 * Validates only names and numbers. The replica that accepted the registration validated the rest, possibly by newer
 * rules.
 * @throws MeshError for a malformed entry
 */
export function entryFromWire(message: EntryMessage): StateEntry {
  const { namespace, service, instanceId } = message;
  if (!isName(namespace) || !isName(service))
    throw malformedReplicationError("an entry names no service");
  if (!isInstanceId(instanceId)) throw malformedReplicationError("an entry names no instance");
  const id = instanceId as InstanceId;
  const state = message.processes.map(processFromWire);
  for (const { attachment, registrationId } of state) {
    const { instance } = attachment ?? {};
    const isIts =
      instance === undefined ||
      (instance.namespace === namespace &&
        instance.service === service &&
        instance.id === id &&
        instance.registrationId === registrationId);
    if (!isIts) throw malformedReplicationError("an entry holds another instance than it names");
  }
  return { service: serviceKey(namespace, service), id, state };
}

function processToWire(process: ProcessState): ProcessMessage {
  const { registrationId, firstHlc, attachment, decision, end } = process;
  return {
    registrationId,
    firstRegisteredHlc: BigInt(firstHlc),
    attachment: attachment && attachmentToWire(attachment),
    operatorRevision: BigInt(decision.revision),
    draining: decision.isDraining,
    drainedAtMs: decision.drainedAtMs === undefined ? undefined : BigInt(decision.drainedAtMs),
    maintenanceRevision:
      decision.maintenanceRevision === undefined ? undefined : BigInt(decision.maintenanceRevision),
    end: end && endToWire(end),
  };
}

function processFromWire(message: ProcessMessage): ProcessState {
  const { registrationId, attachment, end, operatorRevision, draining: isDraining } = message;
  if (!isRegistrationId(registrationId))
    throw malformedReplicationError("an entry names no registration");
  return {
    registrationId: registrationId as RegistrationId,
    firstHlc: safeIntegerFromWire(message.firstRegisteredHlc, "first_registered_hlc"),
    attachment: attachment && attachmentFromWire(attachment),
    decision: drainDecision(
      safeIntegerFromWire(operatorRevision, "operator_revision"),
      isDraining,
      {
        drainedAtMs: safeIntegerFromWire(message.drainedAtMs ?? 0n, "drained_at_ms"),
        maintenanceRevision: safeIntegerFromWire(
          message.maintenanceRevision ?? 0n,
          "maintenance_revision",
        ),
      },
    ),
    end: end && endFromWire(end),
  };
}

function attachmentToWire(attachment: Attachment): AttachmentMessage {
  const { instance, defaults, adoption, owner, revision, isSuspect: suspect } = attachment;
  return {
    instance: instanceToWire(instance),
    defaults: defaults && defaultsToWire(defaults),
    adoption: BigInt(adoption),
    owner: originToWire(owner),
    revision: BigInt(revision),
    suspect,
    native: instance.native ?? "",
    provisional: attachment.isProvisional === true,
  };
}

function attachmentFromWire(message: AttachmentMessage): Attachment {
  if (message.instance === undefined)
    throw malformedReplicationError("an attachment has no instance");
  const instance = uncheckedInstance(message.instance);
  if (!Number.isSafeInteger(instance.generation))
    throw malformedReplicationError("a generation is out of range");
  return {
    instance: message.native === "" ? instance : { ...instance, native: message.native },
    defaults: uncheckedDefaults(message.defaults),
    adoption: safeIntegerFromWire(message.adoption, "adoption"),
    owner: originFromWire(message.owner),
    revision: safeIntegerFromWire(message.revision, "revision"),
    isSuspect: message.suspect,
    ...(message.provisional && { isProvisional: true }),
  };
}

function endToWire({ generation, adoption, reason, hlc }: ProcessEnd): EndMessage {
  return {
    generation: generation === FINAL_GENERATION ? undefined : BigInt(generation),
    adoption: BigInt(adoption),
    reason: removalReasonToWire(reason),
    hlc: BigInt(hlc),
  };
}

function endFromWire({ generation, adoption, reason, hlc }: EndMessage): ProcessEnd {
  return {
    generation:
      generation === undefined ? FINAL_GENERATION : safeIntegerFromWire(generation, "generation"),
    adoption: safeIntegerFromWire(adoption, "adoption"),
    reason: removalReasonFromWire(reason),
    hlc: safeIntegerFromWire(hlc, "hlc"),
  };
}
