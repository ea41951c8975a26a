import { agentIdOf } from "../../discovery/core/drain-state/agent-run.ts";
import {
  DISCONNECT_GRACE_MS,
  type PendingAgent,
} from "../../discovery/core/drain-state/drain-barrier.ts";
import {
  MAX_LISTED_AGENTS,
  type PendingAgentsAnswer,
} from "../../discovery/core/drain-state/drain-question.ts";
import { isLive, type ReplicaState } from "../../shared/core/replica-state.ts";

/** A replica may have kept running for this long after its last heartbeat. */
const LAST_BEAT_MS = 1_000;

export interface PeerReport {
  readonly replicaId: string;
  /** `unheard`: only other replicas receive its heartbeats. */
  readonly state: ReplicaState | "unheard";
  /** The time since any replica last received a message from this peer. */
  readonly silentMs: number;
  /** The peer's last answer, or the reason why there is none. */
  readonly answer: PendingAgentsAnswer | string;
}

export interface DrainVerdict {
  /** The agents and replicas that block the drain, without run ids, for display. Empty when the process may be killed. */
  readonly pending: readonly PendingAgent[];
  readonly agentCount: number;
  /** The run ids of disconnected agents. The next poll asks each replica whether these agents reconnected there. */
  readonly lostAgentIds: readonly string[];
}

/**
 * Combines the replicas' reports on their agents. An agent that moved to another replica is counted there. An
 * unresponsive replica may have agents that still send requests, so it blocks the drain until it has been silent for
 * `DISCONNECT_GRACE_MS`.
 */
export function drainVerdict(own: PendingAgentsAnswer, peers: readonly PeerReport[]): DrainVerdict {
  const pending: PendingAgent[] = [];
  const answers: Answered[] = [{ replicaId: "", answer: own }];
  for (const peer of peers.filter(mayHaveAgents)) {
    if (isAnswered(peer)) answers.push(peer);
    else pending.push(unreachable(peer));
  }
  const back = new Set(answers.flatMap(({ answer }) => answer.backAgentIds));
  const isBack = ({ kind, agentId }: PendingAgent) => kind === "disconnected" && back.has(agentId);
  const lost = new Set<string>();
  let agentCount = 0;
  for (const { replicaId, answer } of answers) {
    for (const { kind, agentId } of answer.pending) if (kind === "disconnected") lost.add(agentId);
    const held = answer.pending.filter((agent) => !isBack(agent));
    pending.push(...held.map((agent) => ({ ...agent, agentId: agentIdOf(agent.agentId) })));
    if (answer.moreCount > 0) pending.push(more(replicaId, answer.moreCount));
    agentCount += answer.agentCount - (answer.pending.length - held.length);
  }
  return { pending, agentCount, lostAgentIds: [...lost].slice(0, MAX_LISTED_AGENTS) };
}

interface Answered {
  readonly replicaId: string;
  readonly answer: PendingAgentsAnswer;
}

/** Whether the peer's agents can block a drain. True if the peer is live, or silent for less than `DISCONNECT_GRACE_MS`. */
function mayHaveAgents({ state, silentMs }: PeerReport): boolean {
  return isLive(state) || silentMs < DISCONNECT_GRACE_MS + LAST_BEAT_MS;
}

function isAnswered(peer: PeerReport): peer is PeerReport & Answered {
  return isLive(peer.state) && typeof peer.answer !== "string";
}

function unreachable({ replicaId: agentId, state, silentMs, answer }: PeerReport): PendingAgent {
  const why = AWAY[state] ?? String(answer);
  const silent = `${Math.floor(silentMs / 1_000)} s`;
  return {
    agentId,
    kind: "replica-unreachable",
    detail: `${why}, and was last heard ${silent} ago; agents that were connected to it may still be sending, and count until it is gone for ${DISCONNECT_GRACE_MS / 1_000} s`,
  };
}

const AWAY: Partial<Record<PeerReport["state"], string>> = {
  dead: "this replica considers it dead",
  left: "it said goodbye",
  unheard: "this replica does not hear it, and another one does",
};

function more(agentId: string, count: number): PendingAgent {
  return { agentId, kind: "not-acknowledged", detail: `and ${count} more agents of it` };
}
