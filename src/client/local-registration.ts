import { withAgentLabels } from "../shared/core/agent-labels.ts";
import { DIRECT_ACCESS_LABEL } from "../shared/core/direct-access.ts";
import type { Health, Metadata } from "../shared/core/instance.ts";
import { withMachineTag } from "../shared/core/machine-tag.ts";
import type { RegistrationId } from "../shared/core/names.ts";
import type { RegistrationWarning } from "../shared/core/registration-warning.ts";
import { RESTART_HOLD_LABEL } from "../shared/core/restart-hold.ts";
import type { LeaseIdentifier, Registration } from "./attach-source.ts";
import type { LocalInstance } from "./local-instance.ts";

/** The maximum number of registrations in one batch. The server rejects larger batches. */
export const MAX_REGISTER_BATCH = 1_000;

/**
 * - `starting`: waits for its first probe result, so that it is not announced as unhealthy.
 * - `away`: will be registered as soon as there is a session.
 * - `sent`, `registered`: part of the current session.
 * - `refused`: rejected because of a bad field or missing permission; retried every minute.
 * - `superseded`: another process holds the id; retried every few seconds.
 * - `evicted`: final.
 */
export type RegistrationStatus =
  "starting" | "away" | "sent" | "registered" | "refused" | "superseded" | "evicted";

export interface LocalRegistration {
  local: LocalInstance;
  registrationId: RegistrationId;
  generation: number;
  leaseToken: Uint8Array;
  /** When the registration was first sent (monotonic clock). Cleared when a server accepts it. */
  unansweredSinceMs: number | undefined;
  isAnnounced: boolean;
  health: Health;
  status: RegistrationStatus;
  /** Why the instance is refused, superseded, evicted or unhealthy; `""` otherwise. */
  detail: string;
  /** `ErrorInfo.reason` of the last refusal; `""` after a successful registration. */
  reason: string;
  warnings: readonly RegistrationWarning[];
  /** The value of `RESTART_HOLD_LABEL`, once a restart is announced. */
  restartAnnouncement?: string;
  /** The value of `DIRECT_ACCESS_LABEL`, once it is known. */
  directAccess?: string | undefined;
}

export interface RegistrationView {
  readonly key: string;
  readonly registrationId: string;
  readonly generation: number;
  readonly health: Health;
  readonly status: RegistrationStatus;
  readonly detail: string;
  readonly reason: string;
  /** Whether the instance's healthy state has reached all replicas. Stays true during a later outage. */
  readonly isAnnounced: boolean;
  /** Why callers cannot reach the instance, according to its latest registration. Absent if there is no such reason. */
  readonly warnings?: readonly RegistrationWarning[];
}

/** What another process needs to continue a registration, in a form that JSON preserves. */
export interface RegistrationHandover
  extends Readonly<
    Pick<
      LocalRegistration,
      "registrationId" | "generation" | "status" | "detail" | "reason" | "isAnnounced"
    >
  > {
  readonly leaseToken: readonly number[];
}

export function toHandover(entry: LocalRegistration): RegistrationHandover {
  const { registrationId, generation, status, detail, reason, isAnnounced } = entry;
  const leaseToken = [...entry.leaseToken];
  return { registrationId, generation, status, detail, reason, isAnnounced, leaseToken };
}

export function withHandover(
  entry: LocalRegistration,
  handover: RegistrationHandover,
): LocalRegistration {
  // A newer release may have added fields, which must not overwrite the entry's own.
  const { registrationId, generation, status, detail, reason, isAnnounced } = handover;
  const leaseToken = Uint8Array.from(handover.leaseToken);
  return { ...entry, registrationId, generation, status, detail, reason, isAnnounced, leaseToken };
}

export function newLocalRegistration(
  local: LocalInstance,
  registrationId: string,
): LocalRegistration {
  return {
    local,
    registrationId: withMachineTag(registrationId, local.machine ?? "") as RegistrationId,
    generation: 0,
    leaseToken: new Uint8Array(),
    unansweredSinceMs: undefined,
    isAnnounced: false,
    health: local.probe === undefined ? "healthy" : "unhealthy",
    status: local.probe === undefined ? "away" : "starting",
    detail: "",
    reason: "",
    warnings: [],
  };
}

export function toRegistrationView({
  local,
  registrationId,
  generation,
  health,
  status,
  detail,
  reason,
  isAnnounced,
  warnings,
}: LocalRegistration): RegistrationView {
  return {
    key: local.key,
    registrationId,
    generation,
    health,
    status,
    detail,
    reason,
    isAnnounced,
    ...(warnings.length > 0 && { warnings }),
  };
}

export function isInSession({ status }: LocalRegistration): boolean {
  return status === "sent" || status === "registered";
}

/** Whether a server may have this registration, so that it must be deregistered. */
export function isKnownToServers({ generation, status, leaseToken }: LocalRegistration): boolean {
  // An empty lease token means that no server has ever accepted the registration.
  if (status === "refused" && leaseToken.length === 0) return false;
  return generation > 0 && status !== "superseded" && status !== "evicted";
}

export function leaseOfRegistration({ local, registrationId }: LocalRegistration): LeaseIdentifier {
  const { namespace, service, id } = local.instance;
  return { namespace, service, instanceId: id, registrationId };
}

export function metadataToRegister({
  local,
  restartAnnouncement,
  directAccess,
}: LocalRegistration): Metadata {
  return withAgentLabels(local.instance.metadata, {
    [RESTART_HOLD_LABEL]: restartAnnouncement,
    [DIRECT_ACCESS_LABEL]: directAccess,
  });
}

export function toRegistrationRequest(
  registration: LocalRegistration,
  nowMs: number,
  wallMs: number,
): Registration {
  const { local, registrationId, generation, health, leaseToken } = registration;
  const instance = {
    ...local.instance,
    metadata: metadataToRegister(registration),
    registrationId,
    generation,
    health,
  };
  const unansweredMs = nowMs - (registration.unansweredSinceMs ?? nowMs);
  return {
    instance,
    defaults: local.defaults,
    leaseToken,
    ...(unansweredMs > 0 && { unansweredMs }),
    ...(local.startedAtWallMs !== undefined && {
      processAgeMs: Math.max(0, wallMs - local.startedAtWallMs),
    }),
  };
}

export const REGISTRATION_END_MESSAGES = {
  superseded:
    "another process registered this instance's id and holds it now; this one gets no requests until that one is gone: if both should run, give one of them another id",
  evicted:
    "an operator evicted this instance, or a client deregistered it; it is not registered any more: restart its agent to bring it back",
} as const;
