import { formatDuration } from "../shared/core/duration-text.ts";
import { isMirrorAgentId } from "../shared/core/mirror-agent-id.ts";
import { isSameBuild, splitSoftwareVersion } from "../shared/core/software-version.ts";
import type { AgentFacts, MeshFacts } from "./facts.ts";
import { instancesOfPods, kubectlCommandFor } from "./pods.ts";
import {
  abbreviateList,
  type DiagnosisRule,
  isWithoutNats,
  type RuleViolation,
  violationIf,
  weirCommand,
} from "./rule.ts";

/** An ACK normally arrives within 100 ms. Only a hanging agent or a bad network exceeds this limit. */
const STALE_AFTER_MS = 5_000;

function ofAgents(
  find: (agents: readonly AgentFacts[], facts: MeshFacts) => readonly RuleViolation[],
): DiagnosisRule["find"] {
  return (facts) => facts.agents && find(facts.agents, facts);
}

const nameOf = ({ id }: Pick<AgentFacts, "id">): string => `agent ${id}`;

function lost({ id, peer, lagMs }: Pick<AgentFacts, "id" | "peer" | "lagMs">): RuleViolation {
  return {
    subject: nameOf({ id }),
    what: `The agent's connection from ${peer} was lost ${formatDuration(lagMs)} ago, and the agent has not reconnected to this replica.`,
    fix: "weir check --agent 127.0.0.1:15000    # on the agent's machine, with its own admin address. Drains stop waiting for a disconnected agent after 30 s",
  };
}

function stale(agents: readonly AgentFacts[], facts: MeshFacts): RuleViolation[] {
  // Only agents that proxy requests count. `weir watch` may read slowly, and no request or drain depends on it.
  const late = agents.filter(
    ({ isDataPlane, state, lagMs }) => isDataPlane && state === "stale" && lagMs > STALE_AFTER_MS,
  );
  if (late.length === 0) return [];
  const pods = instancesOfPods(
    facts,
    late.map(({ id }) => id),
  );
  return late.map((agent) => ({
    subject: nameOf(agent),
    what: `The agent is ${formatDuration(agent.lagMs)} behind on updates. After 30 s, the control plane closes the agent's stream.`,
    fix:
      kubectlCommandFor(pods.get(agent.id), "logs -c weir-agent") ??
      `top -H    # on ${agent.peer}; if the agent hangs, restart it: systemctl restart weir-agent`,
  }));
}

/** A program that does not know its version reports a word instead of a number. */
const isKnown = (version: string): boolean => /^\d/.test(version);

export const FLEET_RULES: readonly DiagnosisRule[] = [
  {
    id: "agent-rejects",
    severity: "error",
    title: "An agent rejects updates (NACK)",
    why: "The agent keeps a stale endpoint list and may send requests to instances that no longer exist.",
    raises: "agent-stale",
    find: ofAgents((agents, facts) =>
      agents
        .filter(({ state }) => state === "nacked")
        .map((agent) => ({
          subject: nameOf(agent),
          what: `The agent rejected an update: ${agent.lastRejection}.`,
          fix: `${weirCommand(facts, "evict SERVICE INSTANCE")}    # if the message names an instance with an invalid registration. Otherwise upgrade the agent on ${agent.peer}`,
        })),
    ),
  },
  {
    id: "agent-stale",
    severity: "warning",
    title:
      "An agent has not acknowledged an update for more than 5 s, or is no longer connected to any replica",
    why: "The agent may send requests to removed instances, and drains must wait for the agent.",
    // Paused without NATS, because a lost agent may have moved to another replica that cannot be queried.
    alarm: { forMs: 60_000, isOwn: true, isPaused: isWithoutNats },
    find: ofAgents((agents, facts) => [
      ...stale(agents, facts),
      ...(facts.lostAgents ?? []).map(lost),
    ]),
  },
  {
    id: "agent-holds",
    severity: "warning",
    title: "An agent's endpoints differ from those of the fully synchronized control plane",
    why: "The agent missed a removal, or refuses an endpoint that is evicted or unreadable. Requests may go to stopped instances, and drains wait for the agent.",
    find: (facts) => {
      if (facts.agents === undefined || facts.server === undefined) return undefined;
      if (!facts.server.isSettled) return [];
      return facts.agents
        .filter(({ state }) => state === "held")
        .map((agent) => ({
          subject: nameOf(agent),
          what: "The agent holds endpoints that the control plane does not list, or refuses every replacement for a draining endpoint.",
          fix: `curl -s http://127.0.0.1:15000/endpoints    # on ${agent.peer}, and compare the endpoints with those of the control plane. Evict a listed instance that has ended, and restart an agent that keeps an unlisted one`,
        }));
    },
  },
  {
    id: "agent-disconnected",
    severity: "warning",
    title: "An agent lost its connection less than 30 s ago",
    why: "Unless the agent has failed over to another replica, it uses its last known endpoints and delays drains.",
    find: ofAgents((agents) => agents.filter(({ state }) => state === "disconnected").map(lost)),
  },
  {
    id: "agent-id-twice",
    severity: "error",
    title: "Two agents have the same id",
    why: "The control plane cannot tell the two agents apart, so a drain may report SAFE while one agent still sends requests to the instance.",
    find: ofAgents((agents) => {
      const peers = new Map<string, string[]>();
      for (const { id, peer, isDataPlane, state, xdsClusters } of agents) {
        if (!isDataPlane || state === "disconnected" || xdsClusters || isMirrorAgentId(id))
          continue;
        peers.set(id, [...(peers.get(id) ?? []), peer]);
      }
      return [...peers]
        .filter(([, those]) => those.length > 1)
        .map(([id, those]) => ({
          subject: `agent ${id}`,
          what: `${those.length} agents use the id ${id}, connecting from ${abbreviateList(those)}.`,
          fix: `weir agent --id ${id}-2    # give each agent a unique id. The default id consists of the host name and port`,
        }));
    }),
  },
  {
    id: "version-skew",
    severity: "warning",
    title: "An agent or the weir command runs a different version or commit than the control plane",
    why: "Releases from 0.4.0 on work together during an upgrade. Until it is complete, API methods may be missing and unknown fields are ignored.",
    find: (facts) => {
      const { server, agents, cliVersion } = facts;
      if (server === undefined) return undefined;
      const mine = server.softwareVersion;
      const others = new Map<string, string[]>();
      const note = (version: string, program: string): void => {
        if (isSameBuild(version, mine) || !isKnown(version) || !isKnown(mine)) return;
        others.set(version, [...(others.get(version) ?? []), program]);
      };
      note(cliVersion, "this program");
      for (const { id, softwareVersion } of agents ?? []) note(softwareVersion, `agent ${id}`);
      return [...others].map(([version, programs]) => ({
        subject: abbreviateList(programs),
        what: `Version ${version} is in use, but the control plane runs ${mine}.`,
        fix: `npm install -g ./weir-mesh-${splitSoftwareVersion(mine).version}.tgz    # on the affected machines, then restart replicas before agents. Build the file with npm pack in a clone of the repository`,
      }));
    },
  },
  {
    id: "no-agents",
    severity: "info",
    title: "No agent or library is connected",
    why: "Registered instances receive no requests through the mesh.",
    find: ofAgents((agents, facts) =>
      violationIf(
        // `agents` lists only this replica's agents, so the rule applies only if there are no other replicas.
        agents.every(({ isDataPlane }) => !isDataPlane) && !hasOthers(facts),
        () => ({
          subject: "agents",
          what: "No agent is connected to this control plane.",
          fix: `weir agent --control-plane ${facts.target.address}`,
        }),
      ),
    ),
  },
];

function hasOthers({ cluster }: MeshFacts): boolean {
  return cluster?.members.some(({ isSelf }) => !isSelf) ?? false;
}
