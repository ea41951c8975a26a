/** The status that agents report to the control plane. `proto/weir/v1/status.proto` documents the fields. */
import type { ApplicationExit } from "./application-exit.ts";
import { type BackupMoveReport, compareMoves } from "./backup-move.ts";
import { printableAscii, truncateText } from "./text.ts";

/** These limits keep a report well below the 1 MiB of a NATS message. */
const MAX_ENTRIES = 100;
const MAX_BACKUP_MOVES = 50;
const MAX_TEXT_LENGTH = 300;

export interface HealthCheckReport {
  readonly target: string;
  readonly isPassing: boolean;
  readonly result: string;
}

export interface ProtocolMismatch {
  readonly port: number;
  readonly evidence: string;
}

export interface InstanceReport {
  readonly service: string;
  readonly instanceId: string;
  readonly registrationId: string;
  readonly healthCheck?: HealthCheckReport | undefined;
  readonly protocolMismatch?: ProtocolMismatch | undefined;
  readonly exit?: ApplicationExit | undefined;
}

export interface ClosedPort {
  readonly service: string;
  readonly address: string;
  readonly reason: string;
  readonly isServiceUp: boolean;
}

export const SEVERAL_ADDRESSES_CHECK = "name-has-several-addresses";

export interface SetupWarning {
  readonly check: string;
  readonly service: string;
  readonly detail: string;
}

export interface DockerProblem {
  readonly container: string;
  readonly description: string;
  readonly isBlocking: boolean;
}

export interface FailoverReport {
  readonly service: string;
  readonly target: string;
  readonly isActive: boolean;
  readonly isUnreachable: boolean;
  readonly isForbidden: boolean;
  readonly reason: string;
  readonly isCaller: boolean;
}

export interface LocalStatus {
  readonly instances: readonly InstanceReport[];
  readonly closedPorts: readonly ClosedPort[];
  readonly saveError: string;
  readonly setupWarnings: readonly SetupWarning[];
  readonly dockerProblems: readonly DockerProblem[];
  readonly failovers: readonly FailoverReport[];
  readonly backupMoves: readonly BackupMoveReport[];
  /** Unset if all problems are listed. */
  readonly omittedCount?: number | undefined;
}

export interface StatusReport extends LocalStatus {
  readonly sequence: number;
}

/** The combined reports of all agents. */
export interface ReportedStatus {
  readonly instances: readonly InstanceReport[];
  readonly closedPorts: readonly (ClosedPort & { readonly agentId: string })[];
  readonly saveErrors: readonly { readonly agentId: string; readonly error: string }[];
  readonly setupWarnings: readonly (SetupWarning & { readonly agentId: string })[];
  readonly dockerProblems: readonly (DockerProblem & { readonly agentId: string })[];
  readonly backupMoves: readonly {
    readonly agentId: string;
    readonly move: BackupMoveReport | undefined;
  }[];
  readonly unknownNames: readonly {
    readonly service: string;
    readonly count: number;
    readonly source: string;
  }[];
  readonly omittedCount: number;
}

export const EMPTY_STATUS: LocalStatus = {
  instances: [],
  closedPorts: [],
  saveError: "",
  setupWarnings: [],
  dockerProblems: [],
  failovers: [],
  backupMoves: [],
};

function isBlocked({ isUnreachable, isForbidden, isCaller }: FailoverReport): boolean {
  return isUnreachable || (isForbidden && isCaller);
}

/**
 * Returns why the agent may be unable to fail over to the target; `undefined` if it reports no obstacle.
 * @param mayCall whether the agent counts as a caller before its first request
 */
export function failoverObstacle(
  { failovers }: LocalStatus,
  target: string,
  mayCall: boolean,
): string | undefined {
  const blocked = failovers.filter(isBlocked);
  const entry = failovers.find(
    (one) => one.target === target && (one.isUnreachable || one.isForbidden),
  );
  if (entry !== undefined) return entry.isCaller || mayCall ? entry.reason : undefined;
  return blocked.length < MAX_ENTRIES
    ? undefined
    : "it has more unusable targets than it can report";
}

export function hasInstanceProblem({ healthCheck, protocolMismatch }: InstanceReport): boolean {
  return healthCheck?.isPassing === false || protocolMismatch !== undefined;
}

/** Orders the instances so that a limit on their number drops the healthy instances first. */
export function problemsFirst(instances: readonly InstanceReport[]): InstanceReport[] {
  return [
    ...instances.filter(hasInstanceProblem),
    ...instances.filter((one) => !hasInstanceProblem(one)),
  ];
}

/** Orders the problems so that a limit on their number drops the warnings first. */
export function blockingFirst<Problem extends DockerProblem>(
  problems: readonly Problem[],
): Problem[] {
  return [...problems].sort((a, b) => Number(b.isBlocking) - Number(a.isBlocking));
}

/** Counts the entries that are lost if each list is cut to `limit` entries. */
export function countExcess(lists: readonly (readonly unknown[])[], limit: number): number {
  return lists.reduce((sum, { length }) => sum + Math.max(0, length - limit), 0);
}

/** Limits the size of a status, and makes its texts safe to show in terminals and notifications. */
export function sanitizeStatus({
  instances,
  closedPorts,
  saveError,
  setupWarnings,
  dockerProblems,
  failovers,
  backupMoves,
  omittedCount = 0,
}: LocalStatus): LocalStatus {
  const problems = [
    instances.filter(hasInstanceProblem),
    closedPorts,
    setupWarnings,
    dockerProblems,
    failovers,
  ];
  const omittedMoves = countExcess([backupMoves.filter((one) => one.isAtBackup)], MAX_BACKUP_MOVES);
  return {
    omittedCount: omittedCount + omittedMoves + countExcess(problems, MAX_ENTRIES) || undefined,
    instances: problemsFirst(instances).slice(0, MAX_ENTRIES).map(sanitizeInstance),
    closedPorts: closedPorts
      .slice(0, MAX_ENTRIES)
      .map(({ service, address, reason, isServiceUp }) => ({
        service,
        address: sanitizeText(address),
        reason: sanitizeText(reason),
        isServiceUp,
      })),
    saveError: sanitizeText(saveError),
    setupWarnings: setupWarnings.slice(0, MAX_ENTRIES).map(({ check, service, detail }) => ({
      check: sanitizeText(check),
      service,
      detail: sanitizeText(detail),
    })),
    dockerProblems: blockingFirst(dockerProblems)
      .slice(0, MAX_ENTRIES)
      .map(({ container, description, isBlocking }) => ({
        container: sanitizeText(container),
        description: sanitizeText(description),
        isBlocking,
      })),
    backupMoves: backupMoves.toSorted(compareMoves).slice(0, MAX_BACKUP_MOVES).map(sanitizeMove),
    failovers: failovers
      .toSorted(
        (a, b) =>
          Number(isBlocked(b)) - Number(isBlocked(a)) || Number(b.isCaller) - Number(a.isCaller),
      )
      .slice(0, MAX_ENTRIES)
      .map((one) => ({
        ...one,
        target: sanitizeText(one.target),
        reason: sanitizeText(one.reason),
      })),
  };
}

function sanitizeMove(move: BackupMoveReport): BackupMoveReport {
  // Replicas share reports as JSON, which has no NaN or infinity.
  const time = (ms: number): number => (Number.isSafeInteger(ms) && ms > 0 ? ms : 0);
  return {
    service: move.service,
    isAtBackup: move.isAtBackup,
    to: sanitizeText(move.to),
    evidence: sanitizeText(move.evidence),
    leftAtMs: time(move.leftAtMs),
    returnEvidence: sanitizeText(move.returnEvidence),
    returnedAtMs: time(move.returnedAtMs),
  };
}

function sanitizeInstance(report: InstanceReport): InstanceReport {
  const { healthCheck: check, protocolMismatch: mismatch, exit } = report;
  return {
    service: report.service,
    instanceId: sanitizeText(report.instanceId),
    registrationId: sanitizeText(report.registrationId),
    healthCheck: check && {
      ...check,
      target: sanitizeText(check.target),
      result: sanitizeText(check.result),
    },
    protocolMismatch: mismatch && { ...mismatch, evidence: sanitizeText(mismatch.evidence) },
    exit: exit && { ...exit, signal: sanitizeText(exit.signal) },
  };
}

/** Removes the user information and the query of URLs, because both often hold credentials. */
function sanitizeText(text: string): string {
  const redacted = text.replace(/:\/\/[^\s/]*@/g, "://").replace(/\?\S+/g, "");
  return truncateText(printableAscii(redacted.slice(0, MAX_TEXT_LENGTH + 1)), MAX_TEXT_LENGTH);
}

/** Finds an instance's report. The report of an earlier process with the same instance id does not match. */
export function findInstanceReport(
  status: ReportedStatus | undefined,
  instance: Readonly<Record<"namespace" | "service" | "id" | "registrationId", string>>,
): InstanceReport | undefined {
  return status?.instances.find(
    ({ service, instanceId, registrationId }) =>
      registrationId === instance.registrationId &&
      instanceId === instance.id &&
      service === `${instance.namespace}/${instance.service}`,
  );
}

export function describeHealthCheck({ target, result }: HealthCheckReport): string {
  return `${result || "no reason given"} (${target || "set by the application"})`;
}

export function describeMismatch({ port, evidence }: ProtocolMismatch): string {
  return `port ${port} ${evidence}`;
}
