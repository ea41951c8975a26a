import type { ServiceKey } from "../../../core/model/names.ts";
import type { RegisteredService } from "../../../core/registry/record.ts";
import type { MeshFacts, RolloutFacts, ServiceMeasures } from "../../../diagnosis/facts.ts";
import { nameOf } from "../../../diagnosis/service-rules.ts";
import { type JudgedPlane, meshFacts } from "../admin/mesh-facts.ts";
import { statusOf } from "../rollouts/rollout-status.ts";
import type { Rollouts } from "../rollouts/rollouts.ts";
import type { WatchSessions } from "../watch/watch-sessions.ts";
import type { MissingAgent, SeenAgent } from "./core/missing-agents.ts";

/** A drain takes seconds. One that was forgotten must not silence a service for ever. */
const DRAIN_MUTES_MS = 3_600_000;

/** A service that has recovered has no failures in its last seconds, but many in its last minutes. */
const STILL_FAILS_MS = 5_000;

const NO_TRAFFIC = { perSecond: 0, failedShare: 0, p99Ms: undefined };

const NONE_FAILS = { ended: 0, failed: 0 };

/** The parts of a replica that the rules look at. */
export interface WatchedPlane extends JudgedPlane {
  readonly watches: WatchSessions;
  readonly features: { readonly open: { readonly rollouts: { readonly running: Rollouts } } };
}

/** Adds to the mesh's facts those that only the alarms have. */
export class AlarmCollector {
  readonly #plane: WatchedPlane;
  readonly #drainingSinceMs = new Map<ServiceKey, number>();
  readonly #failing = new Set<ServiceKey>();

  constructor(plane: WatchedPlane) {
    this.#plane = plane;
  }

  /** The agents of this replica, without observers. */
  agents(): SeenAgent[] {
    const agents = this.#plane.watches.agentViews().filter(({ isDataPlane }) => isDataPlane);
    return agents.map(({ id, peer, state }) => ({ id, peer, isLost: state === "disconnected" }));
  }

  /** @param frozenElsewhere scopes whose silent instances another replica keeps */
  facts(missing: readonly MissingAgent[], frozenElsewhere: readonly string[]): MeshFacts {
    const { admin } = this.#plane;
    const { nowMs, frozen } = admin.status();
    const scopes = new Set([...frozen.map(({ scope }) => scope), ...frozenElsewhere]);
    return Object.assign(meshFacts(this.#plane, undefined, this.#measurer(scopes, nowMs)), {
      ca: admin.ca?.facts(),
      rollouts: this.#rollouts(),
      lostAgents: missing.map(({ id, peer, sinceMs }) => ({ id, peer, lagMs: nowMs - sinceMs })),
    });
  }

  #rollouts(): RolloutFacts[] {
    const rollouts = this.#plane.features.open.rollouts.running;
    return Array.from(rollouts.followed, ([key, rollout]) => {
      const { namespace, service: name, ...status } = statusOf(key, rollout, rollouts);
      return { ...status, name: nameOf({ namespace, name }) };
    });
  }

  /** @param frozen services whose silent instances are kept, or `fleet` */
  #measurer(frozen: ReadonlySet<string>, nowMs: number) {
    const { replica, traffic } = this.#plane;
    const figures = new Map(traffic.book.services(nowMs).map((one) => [one.key, one]));
    for (const known of [this.#drainingSinceMs, this.#failing])
      for (const key of known.keys()) if (!replica.registry.services.has(key)) known.delete(key);
    return ({ key, states }: RegisteredService): ServiceMeasures => {
      const isFrozen = frozen.has("fleet") || frozen.has(key);
      const { perSecond, failedShare, p99Ms } = figures.get(key) ?? NO_TRAFFIC;
      return {
        usableCount: states.healthy + states.draining + (isFrozen ? states.suspect : 0),
        isMuted: this.#isMuted(key, states.draining > 0, nowMs),
        ...(failedShare > 0 || this.#failing.has(key) ? this.#lastMinutes(key, nowMs) : NONE_FAILS),
        perSecond,
        p99Ms,
      };
    };
  }

  #isMuted(key: ServiceKey, isDraining: boolean, nowMs: number): boolean {
    if (!isDraining) {
      this.#drainingSinceMs.delete(key);
      return false;
    }
    const sinceMs = this.#drainingSinceMs.get(key) ?? nowMs;
    this.#drainingSinceMs.set(key, sinceMs);
    return nowMs - sinceMs < DRAIN_MUTES_MS;
  }

  /** Steps are seconds, so rates are counts. A pause is no recovery: a service that is rarely called may fail every time. */
  #lastMinutes(key: ServiceKey, nowMs: number): Pick<ServiceMeasures, "ended" | "failed"> {
    let [ended, failed, failedAtMs, calledAtMs] = [0, 0, Number.NEGATIVE_INFINITY, 0];
    const steps = this.#plane.traffic.book.history(key, "fine", nowMs);
    for (const { atMs, perSecond, failedShare } of steps) {
      ended += perSecond;
      failed += perSecond * failedShare;
      if (perSecond > 0) calledAtMs = atMs;
      if (failedShare > 0) failedAtMs = atMs;
    }
    const hasRecovered =
      failed === 0 || (calledAtMs > failedAtMs && nowMs - failedAtMs > STILL_FAILS_MS);
    if (hasRecovered) this.#failing.delete(key);
    else this.#failing.add(key);
    return hasRecovered ? NONE_FAILS : { ended, failed };
  }
}
