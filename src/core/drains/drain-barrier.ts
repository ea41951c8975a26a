import type { RegistrationId } from "../model/names.ts";
import { CALLS_END_WITHIN_MS, type EarlierCalls } from "./quiet-client.ts";

/** A lost agent may still send by what it last knew for this long. */
export const LOST_AGENT_MS = 30_000;

export type PendingKind =
  | "not-acknowledged"
  | "in-flight"
  | "disconnected"
  | "not-settled"
  | "last-endpoint"
  | "replica-unreachable"
  /** Holds nothing up: it says what a drain that is safe relies on. */
  | "assumed-idle";

/** An agent that sends requests to a service, as its protocol knows it. */
export interface ServiceAgent {
  /** Names one run of it, if the agent tells its runs apart: see `agentRun`. */
  readonly agentId: string;
  /** It goes by the endpoints of this version; -1 before the first. */
  readonly ackedVersion: number;
  /** It keeps endpoints that it had before, whatever it acknowledged. */
  readonly isHolding?: boolean;
  /** It has seen more elsewhere than has arrived here, and its first answer waits for that. */
  readonly isWaiting?: boolean;
  /** Since its connection broke; left out while it is connected. */
  readonly lostForMs?: number;
  /** How long it counts while it is lost. Default: `LOST_AGENT_MS`. */
  readonly countsForMs?: number;
  /** Its requests under way to a draining registration; `undefined` while it has not said. */
  inFlightTo(registrationId: RegistrationId): number | undefined;
  /** Why it does not go by the service's record of `version`, or a later one; `""` when it does. */
  whyNotConfigured?(version: number, capability: string | undefined): string;
  /** For an agent that never says what it has under way: what is left of its calls of before `version`. */
  callsBefore?(version: number): EarlierCalls;
  /** For such an agent: whether its sessions may stay at a draining registration, or their last calls may still run. */
  hasSessionsAt?(registrationId: RegistrationId): boolean;
}

/** An agent that holds a drain up, and why. */
export interface PendingAgent {
  readonly agentId: string;
  readonly kind: PendingKind;
  readonly detail: string;
}

export interface BarrierInput {
  readonly registrationId: RegistrationId;
  /** The version that first told agents to send it nothing more; `undefined` while none did. */
  readonly outSince: number | undefined;
  /** It is no longer listed: of those, agents report only what is still under way. */
  readonly hasEnded: boolean;
  /** The version from which on agents know another endpoint; `undefined` while there is none. */
  readonly otherSince: number | undefined;
  /** All agents that may send to the service. */
  readonly agents: readonly ServiceAgent[];
  readonly replicaId: string;
  /** 0 once this replica has settled. */
  readonly settlesInMs: number;
}

/**
 * The agents that may still send a request to a draining instance, or wait for an answer of it. Empty
 * means that the process may be killed: the barrier would rather wait than be wrong.
 */
export function pendingAgents(input: BarrierInput): PendingAgent[] {
  const { agents, replicaId } = input;
  const pending: PendingAgent[] = [];
  // Until they know another endpoint, agents go on sending to the only one that they have.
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
  return [...pending, ...unsettled(replicaId, input.settlesInMs)];
}

/** A replica that has not settled holds every wait up. */
export function unsettled(replicaId: string, settlesInMs: number): PendingAgent[] {
  if (settlesInMs === 0) return [];
  const detail = `the server started a moment ago and may not know all agents; it settles in ${seconds(settlesInMs)}`;
  return [{ agentId: replicaId, kind: "not-settled", detail }];
}

/** Whether an agent receives updates here. */
function isConnected({ isWaiting, lostForMs }: ServiceAgent): boolean {
  return isWaiting !== true && lostForMs === undefined;
}

/** Whether the process may be killed. */
export function isSafe(pending: readonly PendingAgent[]): boolean {
  return pending.every(({ kind }) => kind === "assumed-idle");
}

function whyPending(
  agent: ServiceAgent,
  neededVersion: number,
  { registrationId, hasEnded, outSince }: BarrierInput,
): Omit<PendingAgent, "agentId"> | undefined {
  const { lostForMs, countsForMs = LOST_AGENT_MS, ackedVersion } = agent;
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
      : `${count} requests in flight`;
  return { kind: "in-flight", detail };
}

function seconds(ms: number): string {
  return `${Math.ceil(ms / 1_000)} s`;
}
