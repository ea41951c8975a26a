import { agentIdOf } from "../../../discovery/core/drain-state/agent-run.ts";
import type { Blocker } from "../../../discovery/core/drain-state/blocker.ts";
import {
  NO_REPLACEMENT,
  type Replacement,
  type ServiceAgent,
} from "../../../discovery/core/drain-state/drain-barrier.ts";
import type { DrainQuestion } from "../../../discovery/core/drain-state/drain-question.ts";
import type { ServiceView } from "../../../discovery/core/service-view.ts";
import { Subscription } from "../../../discovery/core/subscription.ts";
import { withRegisteredWeight } from "../../../discovery/core/weighted-endpoint.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import type { StreamSubscription } from "../../../discovery/watch/watcher.ts";
import type { StandIns } from "../../../drains/stand-ins.ts";
import { whyImportRefuses } from "../../../identity/core/region-access.ts";
import type { InstanceId, ServiceKey } from "../../../shared/core/names.ts";
import {
  REGIONS_CAPABILITY,
  type RegionRecords,
  readRegionRecord,
  targetsReplacing,
} from "../../../shared/core/regions.ts";
import { parseSpiffeId } from "../../../shared/core/spiffe-id.ts";
import { failoverObstacle } from "../../../shared/core/status-report.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { StatusReports } from "../status/status-reports.ts";
import type { Imports } from "./imports.ts";

export interface FailoverStandInsOptions {
  readonly clock: Clock;
  readonly discovery: Discovery;
  readonly imports: Imports;
  readonly statusReports: Pick<StatusReports, "all">;
}

interface UsableTarget {
  readonly view: ServiceView;
  /** The version of the import since which it has a usable instance. */
  readonly since: number;
  readonly record: RegionRecords["Import"];
}

/** A version of a local service that was published after all of its agents knew the target. */
interface Handover {
  readonly target: UsableTarget;
  version?: number;
}

/** Decides whether a failover target can replace the last local instance of a service. */
export class FailoverStandIns implements StandIns {
  readonly #options: FailoverStandInsOptions;
  readonly #handovers = new WeakMap<ServiceView, Handover>();

  constructor(options: FailoverStandInsOptions) {
    this.#options = options;
  }

  async confirm(question: DrainQuestion): Promise<ServiceKey | undefined> {
    const keys = this.#targetsOf(question).map(({ view }) => view.key);
    const answers = await Promise.all(keys.map((key) => this.#options.imports.confirm(key)));
    const confirmed = keys.filter((_, i) => answers[i]);
    // An unreachable target is still returned, so that the drain names the agents that cannot reach it.
    return confirmed.find((key) => this.#blockedAgents(key).length === 0) ?? confirmed[0];
  }

  replacementBy(
    question: DrainQuestion,
    key: ServiceKey,
    agents: readonly ServiceAgent[],
  ): Replacement {
    const view = this.#options.discovery.find(question.service);
    const target = this.#targetsOf(question).find((one) => one.view.key === key);
    if (view === undefined || target === undefined) return NO_REPLACEMENT;
    const blockers = agents.flatMap((agent): Blocker[] => {
      const why = whyNoFailover(agent, target);
      return why === "" ? [] : [{ id: agent.agentId, cause: "no-failover", target: key, why }];
    });
    if (blockers.length === 0) blockers.push(...this.#blockedAgents(key, agents));
    if (blockers.length > 0) {
      this.#handovers.delete(view);
      return { state: "blocked", blockers };
    }
    const { version: sinceVersion } = this.#handoverOf(view, target);
    return sinceVersion === undefined ? NO_REPLACEMENT : { state: "known", sinceVersion };
  }

  /** @param agents this replica's watchers of the local service, which may not have sent a request yet */
  #blockedAgents(key: ServiceKey, agents: readonly ServiceAgent[] = []): Blocker[] {
    const callerIds = new Set(agents.filter(callerOf).map(({ agentId }) => agentIdOf(agentId)));
    return this.#options.statusReports.all().flatMap(({ agentId, report }): Blocker[] => {
      const why = failoverObstacle(report, key, callerIds.has(agentId));
      if (why === undefined) return [];
      return [{ id: agentId, cause: "no-failover", target: key, why }];
    });
  }

  #targetsOf({ service, instanceId }: DrainQuestion): UsableTarget[] {
    const { discovery, imports } = this.#options;
    const local = discovery.find(service);
    const { targets = [] } = readRegionRecord(local?.resources, "Failover") ?? {};
    return targetsReplacing(local?.get(instanceId), targets).flatMap(({ service: key }) => {
      const view =
        imports.covers(key) && imports.isCurrent(key) ? imports.published.find(key) : undefined;
      const since = view?.otherSince("" as InstanceId);
      const record = readRegionRecord(view?.resources, "Import");
      return view && record && since !== undefined ? { view, since, record } : [];
    });
  }

  /** Agents may have used the instance as a last resort, and report such requests only with a new version. */
  #handoverOf(view: ServiceView, target: UsableTarget): Handover {
    const known = this.#handovers.get(view);
    if (known?.target.view === target.view && known.target.since === target.since) return known;
    const { clock, discovery } = this.#options;
    const handover: Handover = { target };
    this.#handovers.set(view, handover);
    // A drain can be checked while a version is being published.
    clock.after(0, () => {
      discovery.commit();
      const [any] = view.endpoints();
      if (any !== undefined) discovery.republish(view.key, withRegisteredWeight(any));
      discovery.commit();
      handover.version = view.version;
    });
    return handover;
  }
}

/**
 * Returns the service as which the agent calls. An instance's own agent watches the service for its access rules, so it
 * counts as a caller only when its status report says so.
 */
function callerOf(agent: ServiceAgent): ServiceKey | undefined {
  if (!(agent instanceof Subscription)) return undefined;
  const { watcher, view } = agent as StreamSubscription;
  const caller = parseSpiffeId(watcher.hello.identity ?? "")?.name as ServiceKey | undefined;
  return caller === view.key || watcher.hello.served?.includes(view.key) ? undefined : caller;
}

function whyNoFailover(agent: ServiceAgent, { view, since, record }: UsableTarget): string {
  // The drain waits for such an agent anyway, unless another replica now reports on it.
  if (agent.lostForMs !== undefined && agent.callsBefore === undefined) return "";
  const own = agent instanceof Subscription ? (agent as StreamSubscription) : undefined;
  if (!own?.watcher.can(REGIONS_CAPABILITY))
    return "only agents, gateways and libraries of this release with an identity can";
  const caller = callerOf(agent);
  // Agents report this too, but their reports may arrive after their acknowledgements.
  const refusal = caller && whyImportRefuses(record, caller, own.view.resources);
  if (refusal !== undefined) return refusal;
  const imported = own.watcher.subscriptions.get(view.key);
  const isKnown =
    imported?.view === view &&
    imported.ackedVersion >= since &&
    imported.trouble === undefined &&
    own.whyNotConfigured(own.view.serviceVersion, undefined) === "";
  return isKnown ? "" : "it has not acknowledged the instances of that service yet";
}
