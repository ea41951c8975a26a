import type { DockerProblem } from "../shared/core/status-report.ts";
import type { MeshFacts } from "./facts.ts";
import { type DiagnosisRule, type RuleViolation, toSentence } from "./rule.ts";

/** The rules about the problems that agents with `--docker` report. */
export const DOCKER_RULES: readonly DiagnosisRule[] = [
  {
    id: "docker-host-failing",
    severity: "error",
    title: "An agent cannot use Docker or maintain its network rules",
    why: "Without Docker, new containers do not join, and stopping containers are not drained. Without the network rules, or behind a firewall, the containers' calls fail.",
    alarm: { forMs: 60_000 },
    find: (facts) =>
      findProblems(
        facts,
        ({ container }) => container === "",
        "docker info    # on the agent's host, unless the finding names another command",
      ),
  },
  {
    id: "container-not-joined",
    severity: "error",
    title: "A labelled container cannot join the mesh",
    why: "The container receives no requests, and its calls to services fail.",
    find: (facts) =>
      findProblems(
        facts,
        ({ container, isBlocking }) => container !== "" && isBlocking,
        "docker compose up -d    # after correcting the container's labels or the agent's join token",
      ),
  },
  {
    id: "container-misconfigured",
    severity: "warning",
    title: "A container's settings weaken the mesh",
    why: "The container can lose requests when it stops, fail to resolve service names, or bypass identities and access rules.",
    find: (facts) =>
      findProblems(
        facts,
        ({ isBlocking }) => !isBlocking,
        "docker compose up -d    # after correcting the container's settings",
      ),
  },
];

function findProblems(
  { reported }: MeshFacts,
  matches: (problem: DockerProblem) => boolean,
  fix: string,
): RuleViolation[] | undefined {
  if (reported === undefined) return undefined;
  const groups = Map.groupBy(
    reported.dockerProblems.filter(matches),
    ({ container, agentId }) => `${container && `container ${container} of `}agent ${agentId}`,
  );
  return Array.from(groups, ([subject, problems]) => ({
    subject,
    what: problems.map(({ description }) => toSentence(description)).join(" "),
    fix,
  }));
}
