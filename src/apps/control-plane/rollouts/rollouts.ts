import type { PendingAgent } from "../../../core/drains/drain-barrier.ts";
import type { Endpoint } from "../../../core/model/endpoint.ts";
import { type ServiceKey, serviceKey } from "../../../core/model/names.ts";
import { resourceKey } from "../../../core/resources/resource.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Leadership } from "../../../ports/leadership.ts";
import type { Log } from "../../../ports/log.ts";
import { repeat } from "../../../timing/repeat.ts";
import type { Discovery } from "../discovery/discovery.ts";
import type { DrainWaits } from "../drains/drain-waits.ts";
import type { Revision } from "../resources/core/revision.ts";
import type { Delivery } from "../resources/delivery.ts";
import type { Resources } from "../resources/resources.ts";
import type { Traffic } from "../traffic/traffic.ts";
import { advanced, isOver, type RolloutSpec } from "./core/rollout.ts";
import { FollowedRollout } from "./followed-rollout.ts";
import { ROLLOUT } from "./rollout-kind.ts";

/** As often as traffic is reported. */
const LOOK_MS = 1_000;

/** One question for the agents that lack a step; it is asked again for as long as any does. */
const DELIVERY_WAIT_MS = 5_000;

export interface RolloutsOptions {
  /** With the wall time that replicas agree on. */
  readonly clock: Clock;
  readonly log: Log;
  readonly discovery: Discovery;
  readonly delivery: Delivery;
  readonly resources: Resources;
  readonly drains: DrainWaits;
  readonly traffic: Traffic;
  /** Left out by a replica that runs alone. */
  readonly cluster?: { readonly leadership?: Leadership } | undefined;
}

/**
 * Follows all rollouts, and advances them while this replica leads. Each write names the revision that it was decided for, so
 * neither a former leader nor a race with an operator can undo anything.
 */
export class Rollouts {
  readonly followed = new Map<ServiceKey, FollowedRollout>();
  readonly clock: Clock;
  readonly #options: RolloutsOptions;
  readonly #stopped = new AbortController();

  constructor(options: RolloutsOptions) {
    this.#options = options;
    const { clock, delivery, traffic } = options;
    this.clock = clock;
    delivery.follow(ROLLOUT, (service, spec) => this.#changed(service, spec));
    traffic.listen((sum) => {
      if (this.followed.size === 0) return;
      const rollout = this.followed.get(serviceKey(sum.namespace, sum.service));
      if (rollout !== undefined && !isOver(rollout.spec)) rollout.count(sum, clock.nowMs());
    });
  }

  /** @returns how to stop */
  start(): () => void {
    const end = repeat(this.clock, LOOK_MS, () => {
      for (const [service, rollout] of this.followed)
        if (!isOver(rollout.spec)) this.#look(service, rollout);
    });
    return () => {
      end();
      this.#stopped.abort();
    };
  }

  endpointsOf(service: ServiceKey): readonly Endpoint[] {
    return this.#options.discovery.find(service)?.endpoints() ?? [];
  }

  storedOf(service: ServiceKey): Revision | undefined {
    return this.#options.resources.store.history.get(resourceKey(ROLLOUT.name, service));
  }

  /** The agents, at any replica, that do not go by a revision when they all do, or the time is over. */
  async lacking(
    service: ServiceKey,
    { key, revision }: Revision,
    waitMs: number,
  ): Promise<readonly PendingAgent[]> {
    const question = { service, resource: { key, revision } };
    return (await this.#options.drains.until(question, waitMs, this.#stopped.signal)).pending;
  }

  #changed(service: ServiceKey, spec: RolloutSpec | undefined): void {
    const known = this.followed.get(service);
    const nowMs = this.clock.nowMs();
    if (spec === undefined) this.followed.delete(service);
    else if (known?.spec.startedAtMs === spec.startedAtMs) known.update(spec, nowMs);
    else this.followed.set(service, new FollowedRollout(spec, nowMs));
    this.followed.get(service)?.look(this.endpointsOf(service), nowMs);
  }

  #look(service: ServiceKey, rollout: FollowedRollout): void {
    const { cluster, discovery } = this.#options;
    const nowMs = this.clock.nowMs();
    const endpoints = this.endpointsOf(service);
    const goneMs = rollout.look(endpoints, nowMs);
    const stored = this.storedOf(service);
    const isLeader = cluster === undefined || cluster.leadership?.term() !== undefined;
    if (!isLeader || !discovery.isSettled || stored === undefined || rollout.isWriting) return;
    const next = advanced(rollout.spec, {
      ...{ nowMs, wallMs: Math.round(this.clock.wallMs()), traffic: rollout.traffic },
      isDelivered: rollout.deliveredRevision === stored.revision,
      goneMs: discovery.isComplete ? goneMs : 0,
      instances: endpoints.map(({ metadata }) => metadata),
    });
    if (next !== undefined) void this.#write(service, rollout, stored, next);
    else if (rollout.spec.state === "delivering") void this.#ask(service, rollout, stored);
  }

  async #ask(service: ServiceKey, rollout: FollowedRollout, stored: Revision): Promise<void> {
    if (rollout.isAsking) return;
    rollout.isAsking = true;
    const lacking = await this.lacking(service, stored, DELIVERY_WAIT_MS);
    rollout.isAsking = false;
    if (lacking.length === 0) rollout.deliveredRevision = stored.revision;
  }

  /** A write that fails is decided anew by the next look. */
  async #write(
    service: ServiceKey,
    rollout: FollowedRollout,
    { etag }: Revision,
    next: RolloutSpec,
  ): Promise<void> {
    const { resources, log } = this.#options;
    const { state, percent, reason } = next;
    rollout.isWriting = true;
    try {
      const request = { etag, isValidateOnly: false, requestId: "", changedBy: "rollout" };
      await resources.update(ROLLOUT, service, () => next, request);
      const level = state === "rolled-back" ? "warn" : "info";
      log[level]({ service, state, percent, reason }, `a rollout is ${state}`);
    } catch (error) {
      log.warn({ err: error, service, state }, "the next state of a rollout could not be stored");
    } finally {
      rollout.isWriting = false;
    }
  }
}
