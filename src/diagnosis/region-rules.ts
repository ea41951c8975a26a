import type { RegionView, ServiceFailover } from "../gen/weir/v1/region.ts";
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
import { cliServiceName } from "./service-rules.ts";

export const REGION_RULES: readonly DiagnosisRule[] = [
  {
    id: "region-silent",
    severity: "warning",
    title: "A region is unreachable",
    why: "Its imports and revocations are no longer updated, so a failover may use outdated instances.",
    alarm: { forMs: 30_000 },
    find: perRegion(({ name, state, detail, lastHeardMs }, facts) =>
      violationIf(state === "silent", () => ({
        subject: `region ${name}`,
        what: toSentence(
          lastHeardMs === undefined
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
    id: "region-failover-active",
    severity: "warning",
    title: "A service is failing over to another region",
    why: "The service has too few usable local instances. Its requests take longer, and depend on the other region.",
    alarm: { forMs: 10_000 },
    find: perRegion(({ name, failingOver }, facts) =>
      failingOver.map((one) => ({
        subject: shortNameOf(one),
        what: `Requests go to the region ${name}. ${reportedBy(one)}`,
        fix: weirCommand(facts, `endpoints ${shortNameOf(one)}`),
      })),
    ),
  },
  {
    id: "region-failover-blocked",
    severity: "warning",
    title: "Agents cannot reach or may not call a failover target",
    why: "If the local instances fail, the requests of these agents fail too.",
    alarm: { forMs: 60_000 },
    find: perRegion(({ name, blockedFailovers }, facts) =>
      blockedFailovers.map((one) => ({
        subject: shortNameOf(one),
        what: `The service cannot fail over to the region ${name}. ${reportedBy(one)}`,
        fix: `${weirCommand(facts, `endpoints ${shortNameOf(one)}--${name}`)}    # open these ports or use a relay, and check the callers that ${name} allows`,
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
          fix: `weir agent --join TOKEN --service ${shortNameOf(one)} --port PORT    # or upgrade the agent`,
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

function reportedBy({ agentId, agentCount, reason }: ServiceFailover): string {
  const others = agentCount > 1 ? ` and ${agentCount - 1} more` : "";
  return toSentence(`reported by agent ${agentId}${others}${reason && `: ${reason}`}`);
}
