import type { FailoverObstacle, RegionView, ServiceFailover } from "../gen/weir/v1/region.ts";
import { formatCountOf } from "../shared/core/counted.ts";
import { formatDuration } from "../shared/core/duration-text.ts";
import { type ServiceKey, splitServiceKey } from "../shared/core/names.ts";
import type { MeshFacts } from "./facts.ts";
import {
  type DiagnosisRule,
  type RuleViolation,
  toSentence,
  violationIf,
  weirCommand,
} from "./rule.ts";
import { cliServiceName } from "./service-name.ts";

export const REGION_RULES: readonly DiagnosisRule[] = [
  {
    id: "region-silent",
    severity: "warning",
    title: "A region is unreachable",
    why: "Its imports and revocations are no longer updated, so a failover may use outdated instances.",
    alarm: { forMs: 30_000 },
    find: perRegion(({ name, state, detail, lastHeardMs }, facts) =>
      violationIf(state === "silent" || state === "degraded", () => ({
        subject: `region ${name}`,
        what: toSentence(
          lastHeardMs === undefined || state === "degraded"
            ? detail
            : `the last contact was ${formatDuration(lastHeardMs)} ago: ${detail}`,
        ),
        fix: `${weirCommand(facts, `get region ${name}`)}    # check its addresses and the network, or delete the Region if the cluster is gone`,
      })),
    ),
  },
  {
    id: "region-not-joined",
    severity: "warning",
    title: "A configured region has not joined, or is no longer trusted",
    why: "No request can reach the region or come from it.",
    alarm: { forMs: 60_000 },
    find: perRegion(({ name, state, detail }, facts) =>
      violationIf(state === "not-joined" || state === "distrusted", () => ({
        subject: `region ${name}`,
        what: toSentence(detail),
        fix: `${weirCommand(facts, `region invite ${name}`)}    # or delete the Region`,
      })),
    ),
  },
  {
    id: "region-paused",
    severity: "warning",
    title: "A restored cluster has not resumed its link to a region",
    why: "The regions exchange no instances or revocations until an operator confirms that this cluster replaces the original.",
    alarm: { forMs: 60_000 },
    find: perRegion(({ name, state }, facts) =>
      violationIf(state === "paused", () => ({
        subject: `region ${name}`,
        what: "This cluster was restored from a backup, and neither calls nor answers the region.",
        fix: `${weirCommand(facts, "region resume")}    # only if the original is gone; in a copy, delete the Region`,
      })),
    ),
  },
  {
    id: "region-claimed-twice",
    severity: "warning",
    title: "Two clusters claim to be the same region",
    why: "Only the established cluster keeps the link, but its copy has the same keys.",
    alarm: { forMs: 30_000 },
    find: perRegion(({ name, state, detail, conflict }, facts) =>
      violationIf(state === "rejected" || conflict !== "", () => ({
        subject: `region ${name}`,
        what: toSentence(conflict || detail),
        fix: `${weirCommand(facts, "regions")}    # run it in both copies, and stop the one that is not in use`,
      })),
    ),
  },
  {
    id: "region-failover-active",
    severity: "warning",
    title: "A service is failing over to another region",
    why: "The service has too few usable local instances. Its requests take longer, and depend on the other region.",
    alarm: { forMs: 10_000 },
    find: perRegion(({ name, failingOver }, facts) =>
      failingOver.map((one) => ({
        subject: shortNameOf(one),
        what: `Requests go to the region ${name}. ${toSentence(`reported by ${agentsAndReason(one)}`)}`,
        fix: weirCommand(facts, `endpoints ${shortNameOf(one)}`),
      })),
    ),
  },
  {
    id: "region-failover-blocked",
    severity: "warning",
    title: "A failover to another region would fail",
    why: "If the local instances fail, the requests of these agents fail too.",
    alarm: { forMs: 60_000 },
    find: perRegion(({ name, blockedFailovers }, facts) =>
      blockedFailovers.map((one) => ({
        subject: shortNameOf(one),
        what: `The service cannot fail over to the region ${name} ${describeObstacles(one).join("; and ")}.`,
        fix: `${weirCommand(facts, `endpoints ${shortNameOf(one)}--${name}`)}    # ${adviceFor(one, name)}`,
      })),
    ),
  },
  {
    id: "region-instances-not-exported",
    severity: "warning",
    title: "Some instances of an exported service cannot be exported",
    why: "Other regions can call only instances that have mutual TLS, a network address, and an agent or library that supports regions.",
    alarm: { forMs: 300_000 },
    find: perRegion(({ name, exported }) =>
      exported
        .filter(({ unexportableCount }) => unexportableCount > 0)
        .map((one) => ({
          subject: shortNameOf(one),
          what: `The region ${name} cannot call ${one.unexportableCount} of ${formatCountOf(one.instanceCount + one.unexportableCount, "instance")}.`,
          fix: `WEIR_JOIN=TOKEN weir agent --service ${shortNameOf(one)} --port PORT    # or upgrade the agent`,
        })),
    ),
  },
  {
    id: "region-import-incomplete",
    severity: "warning",
    title: "Services of another region are missing or cannot be saved",
    why: "Calls and failovers to these services can fail.",
    alarm: { forMs: 300_000 },
    find: perRegion(({ name, problems }, facts) =>
      problems.map((problem) => ({
        subject: `region ${name}`,
        what: `The import is incomplete: ${problem}.`,
        fix: weirCommand(facts, `get region ${name}`),
      })),
    ),
  },
];

function perRegion(
  find: (region: RegionView, facts: MeshFacts) => RuleViolation[],
): DiagnosisRule["find"] {
  return (facts) => facts.regions?.flatMap((region) => find(region, facts));
}

/** Returns a service's name as written on the command line. */
export function shortNameOf({ service }: { readonly service: string }): string {
  const { namespace, service: name } = splitServiceKey(service as ServiceKey);
  return cliServiceName({ namespace, name });
}

/** Returns a phrase such as `at agent web-1 and 2 more: REASON` for each reason why a failover would fail. */
export function describeObstacles({ obstacles }: ServiceFailover): string[] {
  return obstacles.map((one) => `at ${agentsAndReason(one)}`);
}

function adviceFor({ obstacles }: ServiceFailover, region: string): string {
  const network = "open these ports or use a relay";
  const configuration = `correct the reported setting here or in ${region}`;
  const advice = new Set(
    obstacles.map(({ kind }) => (kind === "network" ? network : configuration)),
  );
  return [...advice].join(", and ") || `${network}, or ${configuration}`;
}

function agentsAndReason({ agentId, agentCount, reason }: Omit<FailoverObstacle, "kind">): string {
  const others = agentCount > 1 ? ` and ${agentCount - 1} more` : "";
  return `agent ${agentId}${others}${reason && `: ${reason}`}`;
}
