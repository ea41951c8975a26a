import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { meanFailureRates } from "../../balancing/core/outlier-evidence.ts";
import type { RoutingDecision } from "../../routing/core/decide.ts";
import { failoverSubset } from "../../routing/core/failover-subset.ts";
import type { LabelSubset } from "../../routing/core/label-subset.ts";
import type { OutboundRequest } from "../health/core/request-kind.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import type { EndpointGroup, PortRequest } from "./endpoint-group.ts";
import type { FailedEndpoints } from "./failed-endpoints.ts";

/** How much a request spends on the service's own unreachable instances before it skips the remaining ones. */
const LOCAL_BUDGET = { attempts: 50, maxMs: 2_000, shareOfTimeout: 0.25 };

/** After this many unreachable instances of one group, a request prefers the next group. */
const ATTEMPTS_PER_GROUP = 3;

type Group = EndpointGroup<UpstreamService>;

/** The part of `Selection` that the search reads. */
interface SelectionState {
  readonly request: OutboundRequest;
  readonly service: UpstreamService;
  readonly routing: { readonly decision: RoutingDecision } | undefined;
  readonly subset: LabelSubset | undefined;
  readonly failures: FailedEndpoints;
  readonly portRequest: PortRequest;
  readonly sentPath: string;
}

/** Decides for one request whether a standby group receives its next attempt, and which one. */
export class GroupSearch {
  readonly #state: SelectionState;
  readonly #draw: number;
  readonly #overdueAtMs: number;
  #isOverdue = false;
  #unreachedCount = 0;

  /** @param draw a number from 0 to 1. Below `minInstances`, the requests with the lowest numbers go to a standby. */
  constructor(state: SelectionState, draw: number, nowMs: number, deadlineAtMs: number) {
    const { maxMs, shareOfTimeout } = LOCAL_BUDGET;
    this.#state = state;
    this.#draw = draw;
    this.#overdueAtMs = nowMs + Math.min(maxMs, (deadlineAtMs - nowMs) * shareOfTimeout);
  }

  /** The instances of a group that may replace the request's backend. */
  get subset(): LabelSubset | undefined {
    const decision = this.#state.routing?.decision;
    return decision && failoverSubset(decision.rules, decision.rule.split, decision.backend);
  }

  countUnreached(nowMs: number): void {
    const count = ++this.#unreachedCount;
    if (count >= LOCAL_BUDGET.attempts || (count > 1 && nowMs >= this.#overdueAtMs))
      this.skipLocal();
  }

  /** Makes the request prefer a standby to the service's own instances that it has not tried. */
  skipLocal(): void {
    this.#isOverdue = true;
  }

  /** @returns `undefined` if the service's own endpoints receive the attempt */
  choose(nowMs: number): UpstreamService | undefined {
    const { service, subset, failures } = this.#state;
    if (service.standby === undefined) return undefined;
    const canServe = service.choiceOf(subset).canServe(failures.spent);
    if (canServe && !this.#isOverdue && this.#draw >= service.standby.share) return undefined;
    const open = this.#groups().filter(
      (group) => this.#isOpen(group) && (this.#takesTrial(group, nowMs) || this.#canServe(group)),
    );
    const best = open.find((group) => this.#unreachedAt(group) < ATTEMPTS_PER_GROUP) ?? open[0];
    return (best ?? (canServe ? undefined : this.#lastResort()))?.service;
  }

  /** Whether another attempt would find an endpoint, in any group, that the request may still reach. */
  canRetry(nowMs: number): boolean {
    const { service, subset, failures } = this.#state;
    const { candidates } = service.choiceOf(subset);
    return (
      candidates.some((load) => !load.isUnreachable && !failures.down.includes(load)) ||
      service.standby?.isAwaited === true ||
      this.choose(nowMs) !== undefined
    );
  }

  /** Whether a later group would serve the request if the endpoints of `failing` were ejected. */
  hasWorkingGroup(failing: UpstreamService, nowMs: number): boolean {
    const groups = this.#groups();
    return groups
      .slice(groups.findIndex(({ service }) => service === failing) + 1)
      .some(
        (group) =>
          this.#isOpen(group) &&
          this.#canServe(group) &&
          meanFailureRates(group.service.choiceOf(this.subset).usable, nowMs) !== undefined,
      );
  }

  /** @returns `undefined` unless a group has instances, none of which has the request's port */
  whyPortless(): string | undefined {
    const { service, portRequest } = this.#state;
    const reasons = this.#groups().map((group) => {
      const endpoints = group.service.choiceOf(this.subset).usable.map((one) => one.endpoint);
      return service.standby?.ports.whyMissing(group, endpoints, portRequest);
    });
    return reasons.find(Boolean);
  }

  #groups(): Group[] {
    const { service, request, routing } = this.#state;
    if (routing?.decision.backend.status !== undefined) return [];
    return service.standby?.carrying(request.traffic) ?? [];
  }

  #isOpen(group: Group): boolean {
    return group.isReachable && group.admits(this.#state.request.method, this.#state.sentPath);
  }

  #canServe(group: Group): boolean {
    const { spent } = this.#state.failures;
    return group.service
      .choiceOf(this.subset)
      .usable.some((load) => !spent.includes(load) && this.#hasPort(group, load));
  }

  #takesTrial(group: Group, nowMs: number): boolean {
    const { request, failures } = this.#state;
    const { service } = group;
    service.health.review(nowMs);
    if (failures.tried.length > 0) return false;
    const trial = service.health.trials.pick(service.choiceOf(this.subset), { request, nowMs });
    return trial !== undefined && this.#hasPort(group, trial);
  }

  /**
   * Without a usable instance anywhere, prefers reachable instances, and then the service's own. Even a group that
   * seems to refuse the request is tried in the end, because its rules may have changed during a partition.
   */
  #lastResort(): Group | undefined {
    const { service, subset, failures } = this.#state;
    const { candidates } = service.choiceOf(subset);
    const isUntried = (load: EndpointLoad): boolean => !failures.down.includes(load);
    const untried = candidates.filter(isUntried);
    if (untried.some((load) => !load.isUnreachable)) return undefined;
    const hasLocalChance = untried.length > 0 || service.isAwaitingReplacement;
    // An unreachable group must not turn a prompt error into a timeout.
    const maxFailures = candidates.length > 0 ? 1 : ATTEMPTS_PER_GROUP;
    const offers = (group: Group, isWanted: (load: EndpointLoad) => boolean): boolean =>
      group.service
        .choiceOf(this.subset)
        .candidates.some((load) => isWanted(load) && isUntried(load) && this.#hasPort(group, load));
    const groups = this.#groups();
    return (
      groups.find((one) => this.#isOpen(one) && offers(one, (load) => !load.isUnreachable)) ??
      groups.find(
        (one) => !hasLocalChance && this.#unreachedAt(one) < maxFailures && offers(one, () => true),
      )
    );
  }

  #unreachedAt({ service }: Group): number {
    const { down } = this.#state.failures;
    return down.filter((load) => service.loadOf(load.endpoint.id) === load).length;
  }

  #hasPort(group: Group, { endpoint }: EndpointLoad): boolean {
    const { service, portRequest } = this.#state;
    return service.standby?.ports.targetAt(group, endpoint, portRequest) !== undefined;
  }
}
