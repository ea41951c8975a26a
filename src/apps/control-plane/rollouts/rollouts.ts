import type { PendingAgent } from "../../../discovery/core/drain-state/blocker.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import { compiledRulesOf } from "../../../discovery/view-rules.ts";
import type { DeliveryWaiter } from "../../../drains/delivery-waits.ts";
import { labelsText } from "../../../routing/core/label-subset.ts";
import { explainRolloutOverride } from "../../../routing/core/pinned-versions.ts";
import type { Labels } from "../../../routing/core/route-spec.ts";
import { parseDuration } from "../../../shared/core/duration-text.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import { MISSING_RESOURCE_ETAG, resourceKey } from "../../../shared/core/resource.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { LeaderElection } from "../../../shared/nats/leadership.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import { MAX_DELAY_MS } from "../../../telemetry/core/late-reports.ts";
import { POLICY, type PolicySpec } from "../policies/policy-kind.ts";
import type { Revision } from "../resources/core/revision.ts";
import type { ResourceDelivery } from "../resources/delivery.ts";
import type { Resources } from "../resources/resources.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";
import {
  isWaitingForRollout,
  nextRolloutUnderPolicy,
  type RolloutPolicy,
} from "./core/automatic.ts";
import { LateInstances, type LateVerdict } from "./core/late-instances.ts";
import { advanceRollout } from "./core/rollout.ts";
import { isRolloutFinished, type RolloutSpec, withDefaultSettings } from "./core/rollout-spec.ts";
import { versionsOf } from "./core/versions.ts";
import { FollowedRollout } from "./followed-rollout.ts";
import { ROLLOUT } from "./rollout-kind.ts";

/** Matches the interval of traffic reports. */
const POLL_MS = 1_000;

/** The timeout of one wait for agents to apply a step. The wait is repeated until all agents have applied it. */
const DELIVERY_WAIT_MS = 5_000;

export interface RolloutsOptions {
  /** Provides the wall time that replicas agree on. */
  readonly clock: Clock;
  readonly log: Log;
  readonly discovery: Discovery;
  readonly delivery: ResourceDelivery;
  readonly resources: Resources;
  readonly deliveries: DeliveryWaiter;
  readonly traffic: MeshTraffic;
  /** Omitted for a standalone replica. */
  readonly cluster?: { readonly leadership?: LeaderElection } | undefined;
}

/**
 * Tracks all rollouts, and advances them while this replica is the leader. Each write is conditional on a revision, so
 * neither a former leader nor a race with an operator can undo a change.
 */
export class Rollouts {
  readonly followed = new Map<ServiceKey, FollowedRollout>();
  readonly policies = new Map<ServiceKey, RolloutPolicy>();
  readonly clock: Clock;
  readonly #options: RolloutsOptions;
  /** Outlives a rollout, because the serving version stays in service when a later release fails. */
  readonly #late = new Map<ServiceKey, LateInstances>();
  readonly #writing = new Set<ServiceKey>();
  readonly #stopped = new AbortController();

  constructor(options: RolloutsOptions) {
    this.#options = options;
    const { clock, delivery, discovery, traffic } = options;
    this.clock = clock;
    // Each replica withholds new versions locally, so they also wait while there is no leader.
    discovery.withholdWith((service, { metadata }) =>
      isWaitingForRollout(this.followed.get(service)?.spec, this.policies.get(service), metadata),
    );
    delivery.follow(ROLLOUT, (service, spec) => this.#changed(service, spec));
    delivery.follow(POLICY, (service, spec) => this.#policyChanged(service, spec?.rollout));
    traffic.listen({
      needsInstancesOf: (key) => {
        const rollout = this.followed.get(key);
        if (rollout !== undefined && !isRolloutFinished(rollout.spec)) return true;
        return this.#late.get(key)?.isDeploying(clock.wallMs()) === true;
      },
      reported: (sum) => {
        const key = serviceKey(sum.namespace, sum.service);
        this.followed.get(key)?.count(sum, clock.nowMs());
        this.#late.get(key)?.count(sum, clock.wallMs());
      },
    });
  }

  /** @returns a function that stops the polling */
  start(): () => void {
    let polledAtMs = this.clock.nowMs();
    const end = repeatEvery(this.clock, POLL_MS, () => {
      const nowMs = this.clock.nowMs();
      const overdueMs = nowMs - polledAtMs - POLL_MS;
      polledAtMs = nowMs;
      if (overdueMs > MAX_DELAY_MS)
        for (const rollout of this.followed.values()) rollout.skip(overdueMs, nowMs);
      for (const service of this.followed.keys()) this.#observeLate(service);
      const open = [...this.followed].filter(
        ([, { spec }]) => !isRolloutFinished(spec) || spec.from,
      );
      for (const service of new Set([...open.map(([key]) => key), ...this.policies.keys()]))
        this.#poll(service);
    });
    return () => {
      end();
      this.#stopped.abort();
    };
  }

  endpointsOf(service: ServiceKey): readonly Endpoint[] {
    return this.#options.discovery.find(service)?.endpoints() ?? [];
  }

  whyOverruled(service: ServiceKey, to: Labels): string | undefined {
    const view = this.#options.discovery.find(service);
    return view && explainRolloutOverride(service, compiledRulesOf(view).rules?.spec ?? {}, { to });
  }

  /** Judges the instances that have started since a release was promoted or adopted. */
  lateVerdictOn(service: ServiceKey, to: Labels, state: string): LateVerdict | undefined {
    return this.#observeLate(service)?.verdictOn({ to, state }, this.clock.wallMs());
  }

  storedOf(service: ServiceKey): Revision | undefined {
    return this.#options.resources.store.history.get(resourceKey(ROLLOUT.name, service));
  }

  /** Waits up to `waitMs` for the agents of all replicas to apply a revision, and returns those still pending. */
  async waitForAgentsToApply(
    service: ServiceKey,
    { key, revision }: Revision,
    waitMs: number,
  ): Promise<readonly PendingAgent[]> {
    const question = { service, resource: { key, revision } };
    return (await this.#options.deliveries.until(question, waitMs, this.#stopped.signal)).pending;
  }

  #observeLate(service: ServiceKey): LateInstances | undefined {
    const spec = this.followed.get(service)?.spec;
    if (spec === undefined) return void this.#late.delete(service);
    const late = this.#late.getOrInsertComputed(service, () => new LateInstances(spec));
    const { canDenyExistence } = this.#options.discovery.knowledge;
    late.observe(spec, this.endpointsOf(service), this.clock.wallMs(), canDenyExistence);
    return late;
  }

  #policyChanged(service: ServiceKey, field: PolicySpec["rollout"]): void {
    const { discovery } = this.#options;
    const former = this.policies.get(service);
    if (field === undefined) this.policies.delete(service);
    else {
      const present = versionsOf([field.label], this.endpointsOf(service));
      const isKnown = this.followed.get(service)?.spec.from !== undefined;
      const isNew = former?.label !== field.label && !isKnown && present.length > 0;
      const running = isNew ? present : former?.running;
      this.policies.set(service, { ...policyOf(field), running });
    }
    if (former?.running !== undefined) discovery.reweigh(service);
  }

  #changed(service: ServiceKey, spec: RolloutSpec | undefined): void {
    const known = this.followed.get(service);
    const nowMs = this.clock.nowMs();
    if (spec === undefined) this.followed.delete(service);
    else if (known?.spec.startedAtMs === spec.startedAtMs) known.update(spec, nowMs);
    else this.followed.set(service, new FollowedRollout(spec, nowMs));
    const { discovery } = this.#options;
    this.followed
      .get(service)
      ?.poll(this.endpointsOf(service), nowMs, discovery.knowledge.canDenyExistence);
    const policy = this.policies.get(service);
    if (policy && spec?.from) this.policies.set(service, { ...policy, running: undefined });
    discovery.reweigh(service);
    this.#observeLate(service);
  }

  #poll(service: ServiceKey): void {
    const { cluster, discovery } = this.#options;
    const nowMs = this.clock.nowMs();
    const members = this.endpointsOf(service);
    const rollout = this.followed.get(service);
    const absences = rollout?.poll(members, nowMs, discovery.knowledge.canDenyExistence);
    const stored = this.storedOf(service);
    const isLeader = cluster === undefined || cluster.leadership?.term() !== undefined;
    const isUnread = (stored === undefined) !== (rollout === undefined);
    if (
      !isLeader ||
      !discovery.knowledge.canDenyExistence ||
      isUnread ||
      this.#writing.has(service)
    )
      return;
    const context = {
      wallMs: Math.round(this.clock.wallMs()),
      members,
      ...rollout?.observed(members, nowMs),
    };
    const asked = nextRolloutUnderPolicy(rollout?.spec, this.policies.get(service), context);
    if (asked !== undefined) void this.#write(service, stored, asked);
    if (asked || !rollout || !absences || !stored || isRolloutFinished(rollout.spec)) return;
    const { spec, traffic } = rollout;
    const next = advanceRollout(spec, {
      ...context,
      ...absences,
      nowMs,
      traffic,
      isDelivered: rollout.deliveredRevision === stored.revision,
      isOverruled: this.whyOverruled(service, spec.to) !== undefined,
    });
    if (next !== undefined) void this.#write(service, stored, next);
    else if (spec.state === "delivering") void this.#ask(service, rollout, stored);
  }

  async #ask(service: ServiceKey, rollout: FollowedRollout, stored: Revision): Promise<void> {
    if (rollout.isAsking) return;
    rollout.isAsking = true;
    const lacking = await this.waitForAgentsToApply(service, stored, DELIVERY_WAIT_MS);
    rollout.isAsking = false;
    if (lacking.length === 0) rollout.deliveredRevision = stored.revision;
  }

  /** After a failure, the next poll computes the state again. */
  async #write(
    service: ServiceKey,
    stored: Revision | undefined,
    next: RolloutSpec,
  ): Promise<void> {
    const { resources, log } = this.#options;
    const { state, percent, reason } = next;
    const etag = stored?.etag ?? MISSING_RESOURCE_ETAG;
    this.#writing.add(service);
    try {
      const request = { etag, isValidateOnly: false, requestId: "", changedBy: "rollout" };
      await resources.update(ROLLOUT, service, () => next, request);
      const level = state === "rolled-back" ? "warn" : "info";
      log[level](
        { service, to: labelsText(next.to), state, percent, reason },
        `a rollout is ${state}`,
      );
    } catch (error) {
      log.warn({ err: error, service, state }, "the next state of a rollout could not be stored");
    } finally {
      this.#writing.delete(service);
    }
  }
}

function policyOf({
  stepTime,
  stepTimeout,
  ...given
}: NonNullable<PolicySpec["rollout"]>): RolloutPolicy {
  const [stepTimeMs, stepTimeoutMs] = [stepTime, stepTimeout].map((text) =>
    parseDuration(text ?? ""),
  );
  return { ...withDefaultSettings({ ...given, stepTimeMs, stepTimeoutMs }), label: given.label };
}
