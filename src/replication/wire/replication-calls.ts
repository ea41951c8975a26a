import type { PendingAgent } from "../../discovery/core/drain-state/blocker.ts";
import type {
  PendingAgentsAnswer,
  PendingAgentsQuery,
} from "../../discovery/core/drain-state/drain-question.ts";
import {
  type Call as CallMessage,
  type LeaseName,
  LeaseOutcome as OutcomeCode,
  type PendingCall,
  type PendingEntry,
  type PendingReply,
  type CallReply as ReplyMessage,
} from "../../gen/weir/replication/v1/replication.ts";
import type { LeaseOutcome } from "../../registry/core/lease.ts";
import type { LeaseKey } from "../../registry/core/registry.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import {
  type InstanceId,
  isInstanceId,
  isName,
  type RegistrationId,
  serviceKey,
  splitServiceKey,
} from "../../shared/core/names.ts";
import { type ResourceKey, serviceOfResource } from "../../shared/core/resource.ts";
import { isRegistrationId } from "../../shared/core/validate-names.ts";
import { malformedReplicationError, safeIntegerFromWire } from "../../shared/wire/parts.ts";
import { pendingReasonFromWire, pendingReasonToWire } from "../../shared/wire/pending-reason.ts";
import { enumShape } from "../../shared/wire/shape.ts";
import type {
  ReplicaCall,
  ReplicaCallAnswer,
  ReplicaCallReply,
  ReplicaCallRequest,
} from "../core/calls.ts";
import { originFromWire, originToWire } from "./state-entry.ts";

export function callToWire({ origin, ask }: ReplicaCall): CallMessage {
  return { origin: originToWire(origin), call: askToWire(ask) };
}

/** @throws Error for a malformed call */
export function callFromWire({ origin, call }: CallMessage): ReplicaCall {
  return { type: "call", origin: originFromWire(origin), ask: askFromWire(call) };
}

export function replyToWire({ origin, answer }: ReplicaCallReply): ReplyMessage {
  return { origin: originToWire(origin), reply: answerToWire(answer) };
}

/** @throws Error for a malformed reply */
export function replyFromWire({ origin, reply }: ReplyMessage): ReplicaCallReply {
  return { type: "call-reply", origin: originFromWire(origin), answer: answerFromWire(reply) };
}

function askToWire(ask: ReplicaCallRequest): CallMessage["call"] {
  switch (ask.kind) {
    case "renew":
      return { $case: "renew", value: { leases: ask.leases.map(leaseToWire) } };
    case "pending":
      return { $case: "pending", value: questionToWire(ask.question) };
  }
}

function askFromWire(call: CallMessage["call"]): ReplicaCallRequest {
  switch (call?.$case) {
    case "renew":
      return { kind: "renew", leases: call.value.leases.map(leaseFromWire) };
    case "pending":
      return { kind: "pending", question: questionFromWire(call.value) };
    default:
      throw malformedReplicationError("a call is of an unknown kind");
  }
}

function answerToWire(answer: ReplicaCallAnswer): ReplyMessage["reply"] {
  switch (answer.kind) {
    case "renew": {
      const outcomes = answer.outcomes.map(OUTCOME.write);
      return { $case: "renew", value: { outcomes } };
    }
    case "pending":
      return { $case: "pending", value: pendingToWire(answer) };
    case "failure":
      return { $case: "failure", value: { message: answer.message } };
  }
}

function answerFromWire(reply: ReplyMessage["reply"]): ReplicaCallAnswer {
  switch (reply?.$case) {
    case "renew":
      return { kind: "renew", outcomes: reply.value.outcomes.map(outcomeFromWire) };
    case "pending":
      return { kind: "pending", ...pendingFromWire(reply.value) };
    case "failure":
      return { kind: "failure", message: reply.value.message };
    default:
      throw malformedReplicationError("a reply is of an unknown kind");
  }
}

function questionToWire(question: PendingAgentsQuery): PendingCall {
  const drain = "resource" in question ? undefined : question;
  const resource = "resource" in question ? question.resource : undefined;
  return {
    lease: drain && leaseToWire(drain),
    operatorRevision: BigInt(drain?.operatorRevision ?? 0),
    lostAgentIds: [...question.lostAgentIds],
    standIn: question.standIn,
    resource: resource?.key ?? "",
    resourceRevision: BigInt(resource?.revision ?? 0),
  };
}

function questionFromWire(message: PendingCall): PendingAgentsQuery {
  if (message.resource !== "") {
    const key = message.resource as ResourceKey;
    const resource = {
      key,
      revision: safeIntegerFromWire(message.resourceRevision, "resource_revision"),
    };
    return { service: serviceOfResource(key), resource, lostAgentIds: message.lostAgentIds };
  }
  const { service, instanceId, registrationId } = leaseFromWire(message.lease);
  if (registrationId === "") throw malformedReplicationError("a drain names no registration");
  return {
    service,
    instanceId,
    registrationId,
    operatorRevision: safeIntegerFromWire(message.operatorRevision, "operator_revision"),
    lostAgentIds: message.lostAgentIds,
    ...(message.standIn && { standIn: message.standIn as ServiceKey }),
  };
}

function pendingToWire({
  pending,
  moreCount,
  agentCount,
  backAgentIds,
}: PendingAgentsAnswer): PendingReply {
  return {
    pending: pending.map(entryToWire),
    moreCount,
    agentCount,
    backAgentIds: [...backAgentIds],
  };
}

function pendingFromWire(message: PendingReply): PendingAgentsAnswer {
  const { moreCount, agentCount, backAgentIds } = message;
  return { pending: message.pending.map(entryFromWire), moreCount, agentCount, backAgentIds };
}

function entryToWire({ agentId, kind, detail, remainingMs }: PendingAgent): PendingEntry {
  return { agentId, reason: pendingReasonToWire(kind), detail, remainingMs };
}

/** Decodes a pending agent. An unknown reason counts as "not-acknowledged", so that the drain keeps waiting. */
function entryFromWire({ agentId, reason, detail, remainingMs }: PendingEntry): PendingAgent {
  const kind = pendingReasonFromWire(reason) ?? "not-acknowledged";
  return { agentId, kind, detail, ...(remainingMs !== undefined && { remainingMs }) };
}

function leaseToWire(lease: LeaseKey): LeaseName {
  const { instanceId, registrationId } = lease;
  return { ...splitServiceKey(lease.service), instanceId, registrationId };
}

function leaseFromWire(message: LeaseName | undefined): LeaseKey {
  const { namespace = "", service = "", instanceId = "", registrationId = "" } = message ?? {};
  if (!isName(namespace) || !isName(service) || !isInstanceId(instanceId)) {
    throw malformedReplicationError("a call names no instance");
  }
  if (registrationId !== "" && !isRegistrationId(registrationId)) {
    throw malformedReplicationError("a call names no registration");
  }
  return {
    service: serviceKey(namespace, service),
    instanceId: instanceId as InstanceId,
    registrationId: registrationId as RegistrationId | "",
  };
}

const OUTCOME = enumShape(OutcomeCode, "LEASE_OUTCOME", undefined);

function outcomeFromWire(code: OutcomeCode): LeaseOutcome {
  const outcome = OUTCOME.read(code);
  if (outcome === undefined) throw malformedReplicationError("a lease has an unknown outcome");
  return outcome;
}
