import type { RegistrationId } from "../../../shared/core/names.ts";
import { CALLS_END_WITHIN_MS, type EarlierCallsState } from "./quiet-client.ts";

/** How long a disconnected agent is assumed to keep sending requests to its last known endpoints. */
export const DISCONNECT_GRACE_MS = 30_000;

export type DrainBlockReason =
  | "not-acknowledged"
  | "in-flight"
  | "disconnected"
  | "not-settled"
  | "last-endpoint"
  | "replica-unreachable"
  /** Does not block the drain. The agent is only assumed to be idle, and the result reports that assumption. */
  | "assumed-idle";

/** A protocol-independent view of an agent that sends requests to a service. */
export interface ServiceAgent {
  /** Identifies the agent, and its run if it reports a run id: see `agentRunKey`. */
  readonly agentId: string;
  /** The endpoints version that the agent has applied; -1 before the first. */
  readonly ackedVersion: number;
  /** Whether the agent retains earlier endpoints despite acknowledging a newer version. */
  readonly isHolding?: boolean;
  /** Whether the agent's first update is delayed until this replica catches up with what the agent has seen. */
  readonly isWaiting?: boolean;
  /** The time since the agent disconnected; omitted while it is connected. */
  readonly lostForMs?: number;
  /** How long the agent blocks a drain after disconnecting. Default: `DISCONNECT_GRACE_MS`. */
  readonly countsForMs?: number;
  /** Returns the agent's requests in flight to a draining registration; `undefined` if it has not reported yet. */
  inFlightTo(registrationId: RegistrationId): number | undefined;
  /** Returns the reason that the agent reported with its count, if any. */
  whyBusyAt?(registrationId: RegistrationId): string | undefined;
  /** Returns why the agent has not applied the service record at `version` or later; `""` if it has. */
  whyNotConfigured?(version: number, capability: string | undefined): string;
  /** For agents that do not report requests in flight: the state of the calls started before `version`. */
  callsBefore?(version: number): EarlierCallsState;
  /** Whether sticky sessions may still use a draining registration. Only for agents without in-flight reports. */
  hasSessionsAt?(registrationId: RegistrationId): boolean;
}

export interface PendingAgent {
  readonly agentId: string;
  readonly kind: DrainBlockReason;
  readonly detail: string;
}

export interface DrainBarrierInput {
  readonly registrationId: RegistrationId;
  /** The first version that excludes the instance from routing; `undefined` if there is none yet. */
  readonly outSince: number | undefined;
  /** Whether the instance was removed. Agents report on a removed instance only while requests are in flight. */
  readonly hasEnded: boolean;
  /** The version since which agents know another usable endpoint; `undefined` if there is none. */
  readonly otherSince: number | undefined;
  /** All agents that may send to the service. */
  readonly agents: readonly ServiceAgent[];
  readonly replicaId: string;
  /** 0 once this replica has settled. */
  readonly settlesInMs: number;
}

/**
 * Returns the agents that may still send requests to a draining instance or await its responses. An agent whose state
 * is uncertain is included, because an empty list allows the instance to be killed.
 */
export function pendingAgents(input: DrainBarrierInput): PendingAgent[] {
  const { agents, replicaId } = input;
  const pending: PendingAgent[] = [];
  // Agents keep using their only endpoint, even if it drains, until they know another endpoint.
  const neededVersion = Math.max(input.outSince ?? 0, input.otherSince ?? 0);
  for (const agent of agents) {
    const reason = whyPending(agent, neededVersion, input);
    if (reason !== undefined) pending.push({ agentId: agent.agentId, ...reason });
  }
  const assumed = agents.filter(
    (agent) => agent.callsBefore?.(neededVersion) === "assumed-over",
  ).length;
  if (pending.length === 0 && assumed > 0) {
    pending.push({
      agentId: replicaId,
      kind: "assumed-idle",
      detail: `${assumed} gRPC or Envoy clients chose other instances for ${seconds(CALLS_END_WITHIN_MS)}; they do not say whether longer calls still run`,
    });
  }
  if (input.outSince === undefined) {
    const count = agents.filter(isConnected).length;
    pending.push({
      agentId: replicaId,
      kind: "replica-unreachable",
      detail: `its ${count} agents do not know of the drain: it has not arrived there yet, or it was undone`,
    });
  }
  if (agents.length > 0 && input.otherSince === undefined) {
    pending.push({
      agentId: replicaId,
      kind: "last-endpoint",
      detail: "no other instance can take its requests, so agents still pick it; start one first",
    });
  }
  return [...pending, ...unsettledReplicaBlocker(replicaId, input.settlesInMs)];
}

export function unsettledReplicaBlocker(replicaId: string, settlesInMs: number): PendingAgent[] {
  if (settlesInMs === 0) return [];
  const detail = `the server started a moment ago and may not know all agents; it settles in ${seconds(settlesInMs)}`;
  return [{ agentId: replicaId, kind: "not-settled", detail }];
}

/** Whether the agent currently receives updates from this replica. */
function isConnected({ isWaiting, lostForMs }: ServiceAgent): boolean {
  return isWaiting !== true && lostForMs === undefined;
}

export function isDrainSafe(pending: readonly PendingAgent[]): boolean {
  return pending.every(({ kind }) => kind === "assumed-idle");
}

function whyPending(
  agent: ServiceAgent,
  neededVersion: number,
  { registrationId, hasEnded, outSince }: DrainBarrierInput,
): Omit<PendingAgent, "agentId"> | undefined {
  const { lostForMs, countsForMs = DISCONNECT_GRACE_MS, ackedVersion } = agent;
  if (agent.hasSessionsAt?.(registrationId) === true) {
    return { kind: "in-flight", detail: "its sessions stay there until sessionDrain is over" };
  }
  const calls = outSince === undefined ? undefined : agent.callsBefore?.(neededVersion);
  if (calls !== undefined && calls !== "running" && agent.isHolding !== true) return undefined;
  if (lostForMs !== undefined) {
    const detail = `its stream broke ${seconds(lostForMs)} ago; it counts for ${seconds(countsForMs)}`;
    return { kind: "disconnected", detail };
  }
  if (agent.isWaiting === true) {
    const detail =
      "it has seen more elsewhere than has arrived here; its first answer waits for that";
    return { kind: "not-acknowledged", detail };
  }
  if (outSince === undefined) return undefined;
  if (ackedVersion < neededVersion) {
    const detail = `it acknowledged version ${ackedVersion}, not yet ${neededVersion}`;
    return { kind: "not-acknowledged", detail };
  }
  if (agent.isHolding === true) {
    const detail = "it holds on to what it had until its list is known to be complete";
    return { kind: "not-acknowledged", detail };
  }
  if (calls === "running") {
    const detail = `it chose other instances a moment ago; its calls of before count for ${seconds(CALLS_END_WITHIN_MS)}`;
    return { kind: "in-flight", detail };
  }
  const count = agent.inFlightTo(registrationId);
  if (count === 0 || (count === undefined && hasEnded)) return undefined;
  const detail =
    count === undefined
      ? "it has not said yet that it is idle there"
      : agent.whyBusyAt?.(registrationId) || `${count} requests in flight`;
  return { kind: "in-flight", detail };
}

function seconds(ms: number): string {
  return `${Math.ceil(ms / 1_000)} s`;
}
