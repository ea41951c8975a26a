import { type Blocker, isBlocking, toPendingAgent } from "../discovery/core/drain-state/blocker.ts";
import {
  countAgents,
  drainBlockers,
  NO_REPLACEMENT,
  type Replacement,
  type ServiceAgent,
} from "../discovery/core/drain-state/drain-barrier.ts";
import type {
  DrainQuestion,
  PendingAgentsAnswer,
  PendingAgentsQuery,
} from "../discovery/core/drain-state/drain-question.ts";
import type { ServiceView } from "../discovery/core/service-view.ts";
import type { Registry } from "../registry/core/registry.ts";
import type { ClusterWait, Inquiry } from "./cluster-wait.ts";
import type { DrainResult } from "./core/drain-result.ts";
import type { DrainCondition } from "./drain-condition.ts";
import { type ReplacementOptions, Replacements } from "./replacements.ts";
import { StandInConfirmations, type StandIns } from "./stand-ins.ts";

type DrainQuery = DrainQuestion & Pick<PendingAgentsQuery, "lostAgentIds" | "standIn">;

/** After a short outage, an instance's replacement and its callers need this long to reconnect to a new replica. */
const RECONNECTED_AFTER_MS = 5_000;

export interface DrainWaiterOptions extends ReplacementOptions {
  readonly wait: ClusterWait;
  readonly conditions: readonly DrainCondition[];
  readonly registry: Registry;
  readonly replicaId: string;
  readonly standIns: StandIns;
}

/** Waits until the callers of all replicas have released a draining instance. */
export class DrainWaiter {
  readonly #options: DrainWaiterOptions;
  readonly #confirmations: StandInConfirmations;
  readonly #replacements: Replacements;
  readonly #reconnectedAtMs: number;

  constructor(options: DrainWaiterOptions) {
    this.#options = options;
    this.#confirmations = new StandInConfirmations(options.standIns, options.clock);
    this.#replacements = new Replacements(options);
    this.#reconnectedAtMs = options.clock.nowMs() + RECONNECTED_AFTER_MS;
  }

  /** Lists what blocks a drain at this replica. Any replica may ask. */
  answer(query: DrainQuery): PendingAgentsAnswer {
    const { discovery, conditions } = this.#options;
    const agents = discovery.agentsOf(query.service);
    const backAgentIds = query.lostAgentIds.filter((lostId) =>
      agents.some(
        ({ agentId, lostForMs }) =>
          lostForMs === undefined &&
          (agentId === lostId || conditions.some((one) => one.isLiftedBy?.(lostId, agentId))),
      ),
    );
    const pending = this.#blockers(query, agents).map(toPendingAgent);
    return { pending, moreCount: 0, agentCount: countAgents(agents), backAgentIds };
  }

  until(question: DrainQuestion, deadlineMs: number, signal: AbortSignal): Promise<DrainResult> {
    const { wait, conditions } = this.#options;
    const { service } = question;
    const confirmation = this.#confirmations.of(question);
    const ofCluster = (): Blocker[] =>
      conditions.flatMap((one) => one.clusterBlockers?.(service) ?? []);
    const inquiry: Inquiry<DrainQuery> = {
      service,
      lostAgentIds: ofCluster().map(({ id }) => id),
      query: (lostAgentIds) => ({ ...question, lostAgentIds, standIn: confirmation.target }),
      answer: (query) => {
        const own = this.answer(query);
        const missing = ofCluster().map(toPendingAgent);
        return {
          ...own,
          pending: [...missing, ...own.pending],
          agentCount: own.agentCount + missing.length,
        };
      },
      blocked: (pending) => confirmation.refresh(pending),
    };
    return wait.until(inquiry, deadlineMs, signal);
  }

  #blockers(query: DrainQuery, agents: readonly ServiceAgent[]): Blocker[] {
    const { wait, discovery, registry, replicaId, conditions, clock } = this.#options;
    const { service, instanceId } = query;
    // A peer may ask about a service that is unknown here. The lookup must not create the service.
    const view = discovery.find(service);
    const hasEnded = registry.find(query) === undefined;
    const endedSince = view && hasEnded ? this.#endedSince(query, view.version) : undefined;
    const outSince = view?.outSince(query) ?? endedSince;
    const replacement = view ? this.#replacement(query, view, agents) : NO_REPLACEMENT;
    const isReplaced = replacement.state === "known";
    const startUp = wait.startUpBlockers();
    const expectsAgents =
      view !== undefined && startUp.length > 0 && clock.nowMs() >= this.#reconnectedAtMs;
    const blockers = [
      ...drainBlockers({
        ...query,
        agents,
        expectsAgents,
        replicaId,
        hasEnded,
        replacement,
        outSince,
      }),
      ...startUp,
      ...(view === undefined || outSince === undefined
        ? []
        : conditions.flatMap(
            (one) => one.localBlockers?.({ view, instanceId, outSince, isReplaced }) ?? [],
          )),
    ];
    if (blockers.some((one) => isBlocking(toPendingAgent(one)))) return blockers;
    const count = discovery.absentCallers.countOf(service, agents, clock.nowMs());
    return count === 0
      ? blockers
      : [...blockers, { id: replicaId, cause: "absent-unverified", count }];
  }

  #replacement(query: DrainQuery, view: ServiceView, agents: readonly ServiceAgent[]): Replacement {
    const { standIns, conditions } = this.#options;
    const readers = conditions.flatMap((one) => one.placesOf?.(view) ?? []);
    const sinceVersion = this.#replacements.since(view, query.instanceId, agents, readers);
    if (sinceVersion !== undefined) return { state: "known", sinceVersion };
    return query.standIn ? standIns.replacementBy(query, query.standIn, agents) : NO_REPLACEMENT;
  }

  /**
   * Returns `newestVersion` for an ended registration that the view has dropped, because that version excludes the
   * registration. Otherwise returns `undefined`.
   */
  #endedSince(question: DrainQuestion, newestVersion: number): number | undefined {
    const { tombstones } = this.#options.registry;
    const { service, instanceId, registrationId } = question;
    return tombstones.find(service, instanceId, registrationId) && newestVersion;
  }
}
