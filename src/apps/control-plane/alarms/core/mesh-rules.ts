import type { AgentFacts, ServiceFacts } from "./alarm-facts.ts";
import type { AlarmRule } from "./alarm-rule.ts";

/** Below, a share says nothing. */
const MIN_FAILED = 5;

/** Below, the 99th percentile is a single request. */
const MIN_PER_SECOND = 0.5;

function ofServices(
  find: (service: ServiceFacts, limit: number) => string | undefined,
  hint = "",
): AlarmRule["find"] {
  return ({ services }, limit) =>
    services.flatMap((service) => {
      const what = find(service, limit);
      if (what === undefined) return [];
      const { name, isDraining } = service;
      return [{ subject: name, what, fix: `weir endpoints ${name}${hint}`, isMuted: isDraining }];
    });
}

const withoutEndpoints = ofServices(({ instanceCount, usableCount, ended }) => {
  if (usableCount > 0) return undefined;
  if (instanceCount > 0) {
    return instanceCount === 1
      ? "Its only instance is unhealthy or silent."
      : `All ${instanceCount} instances are unhealthy or silent.`;
  }
  return ended === 0 ? undefined : "It has no instance left, but clients still send requests.";
}, "    # weir evict removes an instance that is gone for good");

/** Services, and the agents that send requests to them. */
export const MESH_RULES: readonly AlarmRule[] = [
  {
    id: "service-without-endpoints",
    severity: "error",
    title: "No instance of a service is healthy",
    why: "Requests to it fail.",
    forMs: 30_000,
    isOwn: false,
    find: (facts, limit) => (facts.isSettled ? withoutEndpoints(facts, limit) : undefined),
  },
  {
    id: "service-errors",
    severity: "error",
    title: "Too many requests to a service fail",
    why: "Its clients see errors, after all retries.",
    forMs: 60_000,
    limit: 5,
    limitName: "percent",
    isOwn: false,
    find: ofServices(({ ended, failed, usableCount }, percent) => {
      const share = (100 * failed) / Math.max(1, ended);
      // Without an instance all requests fail: that is an alarm of its own.
      if (usableCount === 0 || failed < MIN_FAILED || share <= percent) return undefined;
      return `${rounded(share)} % of its requests failed: ${Math.round(failed)} of ${Math.round(ended)} within two minutes.`;
    }),
  },
  {
    id: "service-slow",
    severity: "warning",
    title: "The 99th percentile of a service's latency is too high",
    why: "One request of a hundred takes longer than that, and its clients may give up.",
    forMs: 300_000,
    limit: 2_000,
    limitName: "above",
    isOwn: false,
    find: ofServices(({ perSecond, p99Ms = 0 }, aboveMs) => {
      if (perSecond < MIN_PER_SECOND || p99Ms <= aboveMs) return undefined;
      const seconds = Number.isFinite(p99Ms) ? `about ${rounded(p99Ms / 1_000)} s` : "minutes";
      return `Its slowest requests take ${seconds} (99th percentile).`;
    }),
  },
  {
    id: "agent-stale",
    severity: "warning",
    title: "An agent gets no updates: it is gone, hangs or rejects them",
    why: "If it still runs, it may send requests to instances that have left.",
    forMs: 60_000,
    isOwn: true,
    find: ({ agents, nats }) => {
      // An agent that is lost here may be at another replica, which cannot be asked now.
      if (nats?.isConnected === false) return undefined;
      return agents.map((agent) => ({
        subject: `agent ${agent.id}`,
        what: agentText(agent),
        fix: `weir check --agent 127.0.0.1:15000    # on its machine, ${agent.peer}`,
      }));
    },
  },
  {
    id: "expiry-frozen",
    severity: "error",
    title: "Many instances went silent at once, so none of them is removed",
    why: "A network failure is more likely than the death of all of them, but instances that are really gone still get requests.",
    forMs: 60_000,
    isOwn: true,
    find: ({ frozen }) =>
      frozen.map(({ scope, reason }) => ({
        subject: scope,
        what: `Expiry is frozen: ${reason}.`,
        fix: "weir check    # names the instances; weir evict removes those that are really gone",
      })),
  },
];

function agentText({ state, forMs, peer, rejection }: AgentFacts): string {
  const seconds = Math.round(forMs / 1_000);
  if (state === "rejects") return `It rejected an update: ${rejection}.`;
  if (state === "behind") return `It has not acknowledged an update for ${seconds} s.`;
  return `Its stream from ${peer} broke ${seconds} s ago, and it has not reconnected.`;
}

function rounded(value: number): number {
  return value < 10 ? Math.round(value * 10) / 10 : Math.round(value);
}
