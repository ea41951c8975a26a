import {
  isDrainSafe,
  type PendingAgent,
  pendingAgents,
  type ServiceAgent,
  unsettledReplicaBlocker,
} from "../discovery/core/drain-state/drain-barrier.ts";
import type {
  DeliveryQuestion,
  DrainQuestion,
  PendingAgentsAnswer,
  PendingAgentsQuery,
} from "../discovery/core/drain-state/drain-question.ts";
import type { EndpointFilter, ServiceView } from "../discovery/core/service-view.ts";
import type { Discovery } from "../discovery/discovery.ts";
import type { Registry } from "../registry/core/registry.ts";
import type { Peers } from "../replication/peers.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { DrainResult } from "./core/drain-result.ts";
import { drainVerdict } from "./core/drain-verdict.ts";
import { PeerDrainPoller } from "./drain-polls.ts";
import { replacedSince } from "./replacements.ts";
import { StandInConfirmation, type StandIns } from "./stand-ins.ts";

/** How often to poll peers and to check timeouts, such as a disconnected agent's 30 s or the settling period. */
const RECHECK_MS = 250;

/** The first delay between checks; it doubles each time. Most agents release an instance within milliseconds. */
const FIRST_RECHECK_MS = 10;

interface Wait {
  readonly check: () => void;
}

/** Roles that a connected agent must fill before a drain is safe, however long the role has been vacant. */
export interface RequiredAgents {
  /** Returns each role of the service as a disconnected agent. */
  of(service: ServiceKey): PendingAgent[];
  isFilledBy(requiredId: string, agentId: string): boolean;
}

export interface DrainWaiterOptions {
  readonly required: RequiredAgents;
  readonly clock: Clock;
  readonly discovery: Discovery;
  readonly registry: Registry;
  readonly replicaId: string;
  readonly settlesAtMs: number;
  /** The other replicas: a drain waits for their agents as well. */
  readonly peers: Peers;
  /** Selects the endpoints of a service that agents may call; `undefined` if they may call all. */
  readonly allowedEndpoints: (view: ServiceView) => EndpointFilter | undefined;
  readonly standIns: StandIns;
  readonly delivery: {
    servicesOf(key: DeliveryQuestion["resource"]["key"]): readonly ServiceKey[];
    pending(resource: DeliveryQuestion["resource"], replicaId: string): PendingAgent[];
  };
}

/** Waits until the agents of all replicas have completed a drain or received a resource. */
export class DrainWaiter {
  readonly #options: DrainWaiterOptions;
  readonly #waits = new Map<ServiceKey, Set<Wait>>();

  constructor(options: DrainWaiterOptions) {
    this.#options = options;
    options.discovery.onProgress((key) => {
      for (const wait of this.#waits.get(key) ?? []) wait.check();
    });
  }

  /** Lists this replica's agents that still block a drain or lack a resource. Any replica may ask. */
  answer(question: PendingAgentsQuery): PendingAgentsAnswer {
    const { lostAgentIds } = question;
    const agents = this.#agentsOf(question);
    const pending =
      "resource" in question ? this.#undelivered(question) : this.#undrained(question, agents);
    const backAgentIds = lostAgentIds.filter((lostId) =>
      agents.some(
        ({ agentId, lostForMs }) =>
          lostForMs === undefined &&
          (agentId === lostId || this.#options.required.isFilledBy(lostId, agentId)),
      ),
    );
    return { pending, moreCount: 0, agentCount: agents.length, backAgentIds };
  }

  until(
    question: DrainQuestion | DeliveryQuestion,
    deadlineMs: number,
    signal: AbortSignal,
  ): Promise<DrainResult> {
    const { clock, peers, replicaId, standIns } = this.#options;
    const startedMs = clock.nowMs();
    const polls = new PeerDrainPoller(peers, replicaId, clock);
    const confirmation = new StandInConfirmation(
      async () => ("resource" in question ? undefined : standIns.confirm(question)),
      clock,
    );
    const query = (): PendingAgentsQuery => ({
      ...question,
      lostAgentIds,
      standIn: confirmation.target,
    });
    let lostAgentIds: readonly string[] = this.#requiredFor(question).map(({ agentId }) => agentId);
    let waitMs = FIRST_RECHECK_MS;
    return new Promise((resolve) => {
      let cancelTimer: (() => void) | undefined;
      let isFinished = false;
      const finish = (result: DrainResult): void => {
        isFinished = true;
        cancelTimer?.();
        signal.removeEventListener("abort", wait.check);
        this.#remove(question.service, wait);
        resolve(result);
      };
      const wait: Wait = {
        check: () => {
          if (isFinished) return;
          const verdict = this.#verdict(query(), polls);
          ({ lostAgentIds } = verdict);
          const { pending, agentCount } = verdict;
          const waitedMs = clock.nowMs() - startedMs;
          // Even with a deadline of 0, wait for one round of answers from the other replicas.
          const isOver = (waitedMs >= deadlineMs && polls.hasAsked) || signal.aborted;
          const outcome = isDrainSafe(pending) ? "safe" : "deadline";
          if (outcome === "safe" || isOver) finish({ outcome, pending, waitedMs, agentCount });
          else confirmation.refresh(pending);
        },
      };
      const recheck = (): void => {
        polls.ask(query(), wait.check);
        const leftMs = deadlineMs - (clock.nowMs() - startedMs);
        const nextMs = leftMs > 0 ? Math.max(1, Math.min(waitMs, leftMs)) : RECHECK_MS;
        cancelTimer = clock.after(nextMs, () => {
          waitMs = Math.min(2 * waitMs, RECHECK_MS);
          recheck();
          wait.check();
        });
      };
      this.#add(question.service, wait);
      signal.addEventListener("abort", wait.check);
      recheck();
      wait.check();
    });
  }

  #agentsOf(question: PendingAgentsQuery): ServiceAgent[] {
    const { discovery, delivery } = this.#options;
    const services =
      "resource" in question ? delivery.servicesOf(question.resource.key) : [question.service];
    const agents = services.flatMap((service) => discovery.agentsOf(service));
    // One agent may watch several services of a namespace.
    return services.length === 1
      ? agents
      : [...new Map(agents.map((one) => [one.agentId, one])).values()];
  }

  #undrained(
    question: DrainQuestion & PendingAgentsQuery,
    agents: readonly ServiceAgent[],
  ): PendingAgent[] {
    const { discovery, registry, replicaId } = this.#options;
    const { service, instanceId, registrationId } = question;
    // A peer may ask about a service that is unknown here. The lookup must not create the service.
    const view = discovery.find(service);
    const hasEnded = registry.find(question) === undefined;
    const endedSince = view && hasEnded ? this.#endedSince(question, view.version) : undefined;
    const other =
      (view && replacedSince(view, instanceId, this.#options.allowedEndpoints(view))) ??
      (question.standIn && this.#options.standIns.usedSince(question, question.standIn, agents));
    const pending = pendingAgents({
      registrationId,
      agents,
      replicaId,
      settlesInMs: this.#settlesInMs(),
      hasEnded,
      otherSince: typeof other === "number" ? other : undefined,
      outSince: view?.outSince(question) ?? endedSince,
    });
    return Array.isArray(other) ? [...pending, ...other] : pending;
  }

  #undelivered({ resource }: DeliveryQuestion): PendingAgent[] {
    const { delivery, replicaId } = this.#options;
    const pending = delivery.pending(resource, replicaId);
    return [...pending, ...unsettledReplicaBlocker(replicaId, this.#settlesInMs())];
  }

  #settlesInMs(): number {
    const { discovery, settlesAtMs, clock } = this.#options;
    return discovery.isSettled ? 0 : Math.max(1, settlesAtMs - clock.nowMs());
  }

  #requiredFor(question: DrainQuestion | DeliveryQuestion): PendingAgent[] {
    return "resource" in question ? [] : this.#options.required.of(question.service);
  }

  #verdict(question: PendingAgentsQuery, polls: PeerDrainPoller): ReturnType<typeof drainVerdict> {
    const own = this.answer(question);
    const { peers, replicaId } = this.#options;
    const isolated: PendingAgent = {
      agentId: replicaId,
      kind: "replica-unreachable",
      detail:
        "this replica hears too few others to know their agents; ask again when the network between them works",
    };
    const required = this.#requiredFor(question);
    const pending = [...required, ...own.pending, ...(peers.isIsolated ? [isolated] : [])];
    const agentCount = own.agentCount + required.length;
    return drainVerdict({ ...own, pending, agentCount }, polls.reports());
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

  #add(key: ServiceKey, wait: Wait): void {
    const waits = this.#waits.get(key);
    if (waits === undefined) this.#waits.set(key, new Set([wait]));
    else waits.add(wait);
  }

  #remove(key: ServiceKey, wait: Wait): void {
    const waits = this.#waits.get(key);
    waits?.delete(wait);
    if (waits?.size === 0) this.#waits.delete(key);
  }
}
