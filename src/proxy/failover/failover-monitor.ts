import type { Random } from "../../shared/core/random.ts";
import type { FailoverReport } from "../../shared/core/status-report.ts";
import type { ReachabilityMonitor } from "../health/reachability.ts";
import { usualTraffic } from "../upstream/destination.ts";
import type { LongConnectionCloser } from "../upstream/long-connections.ts";
import type { ServiceTable } from "../upstream/service-table.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import type { ImportState, ServiceFailover } from "./service-failover.ts";
import { TargetTests } from "./target-tests.ts";

/** How often a target is tested: while it is needed or unreachable, by the service's callers, and by other watchers. */
const TEST_INTERVAL_MS = { urgent: 3_000, called: 10_000, watched: 60_000 };

/** An instance that leaves a request unanswered for this long is probed, so that a failover begins within 5 s. */
const SILENCE_MS = 1_000;

/** Keeps the last local instance from becoming safe to stop. */
const DIRECT_PICKS = {
  isUnreachable: true,
  isForbidden: false,
  reason:
    "`mesh.pick()` returns only local instances; use `fetch`, the dispatcher or a gRPC channel",
};

interface Dependencies {
  readonly table: ServiceTable;
  readonly ejections: ReachabilityMonitor;
  readonly longConnections: LongConnectionCloser;
  readonly random: Random;
}

/** Does the periodic work for services that may fail over, so that its timing does not depend on their request rate. */
export class FailoverMonitor {
  readonly #deps: Dependencies;
  readonly #tests: TargetTests;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#tests = new TargetTests(deps.ejections, deps.random, ({ key }) =>
      deps.table.reachabilityChanged(key),
    );
  }

  /** Call once a second. @returns the targets that are in use or cannot be used */
  review(nowMs: number): FailoverReport[] {
    const { table } = this.#deps;
    return [...(table.failovers?.entries() ?? [])].flatMap(({ key, upstream }) => {
      const { failover } = upstream;
      if (failover === undefined) return [];
      if (failover.awaitedUntilMs !== undefined && nowMs >= failover.awaitedUntilMs) {
        failover.awaitedUntilMs = undefined;
        table.reachabilityChanged(key);
      }
      for (const service of [upstream, ...failover.used]) this.#probeSilent(service, nowMs);
      if (failover.share === 0) this.#failBack(upstream, failover);
      return this.#reviewTargets(upstream, failover, nowMs);
    });
  }

  #probeSilent(service: UpstreamService, nowMs: number): void {
    if (service.stats.inFlight === 0) return;
    const traffic = usualTraffic(service);
    for (const load of service.loads) {
      if (load.unanswered > 0 && nowMs - load.heardAtMs >= SILENCE_MS)
        this.#deps.ejections.suspected({ service, load, traffic });
    }
  }

  #failBack(local: UpstreamService, { used }: ServiceFailover<UpstreamService>): void {
    if (used.size === 0 || local.candidates.every(({ isUnproven }) => isUnproven)) return;
    if (local.settings.closeConnectionsOn?.includes("failback"))
      for (const target of used) this.#deps.longConnections.failBack(target);
    used.clear();
  }

  #reviewTargets(
    local: UpstreamService,
    failover: ServiceFailover<UpstreamService>,
    nowMs: number,
  ): FailoverReport[] {
    const traffic = usualTraffic(local);
    const isNeeded = failover.share > 0;
    const active = isNeeded ? failover.firstUsable(traffic) : undefined;
    const isCaller = local.stats.begun + local.stats.unavailable + failover.used.size > 0;
    const usualMs = isCaller ? TEST_INTERVAL_MS.called : TEST_INTERVAL_MS.watched;
    const isInUse = isNeeded && local.endpointCount + failover.used.size > 0;
    for (const target of failover.allowed(traffic)) {
      const isUrgent = isInUse || target.imported?.problem !== "";
      this.#tests.testIfDue(target, isUrgent ? TEST_INTERVAL_MS.urgent : usualMs, nowMs);
    }
    return failover.targets.flatMap(({ entry: { upstream: target }, skipsTcp }) => {
      if (target.imported === undefined || (skipsTcp && traffic === "tcp")) return [];
      const obstacle = local.hasDirectPicks ? DIRECT_PICKS : obstacleOf(target.imported);
      if (obstacle.reason === "" && target !== active) return [];
      return {
        service: local.key,
        target: target.key,
        isActive: target === active,
        isCaller,
        ...obstacle,
      };
    });
  }
}

function obstacleOf({
  isAllowed,
  problem,
  region,
}: ImportState): Pick<FailoverReport, "isUnreachable" | "isForbidden" | "reason"> {
  if (isAllowed) return { isUnreachable: problem !== "", isForbidden: false, reason: problem };
  const reason = `the region ${region} does not list this agent's service in callers`;
  return { isUnreachable: false, isForbidden: true, reason };
}
