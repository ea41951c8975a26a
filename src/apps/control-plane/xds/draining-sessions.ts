import type { ServiceView } from "../../../discovery/core/service-view.ts";
import { RolloutSessionDrain } from "../../../routing/core/replaced-sessions.ts";
import type { RolloutTraffic } from "../../../routing/core/route-spec.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { registrationKey } from "../../../shared/core/registration-key.ts";
import type { Clock } from "../../../shared/timing/clock.ts";

interface Drain {
  isOver: boolean;
  readonly cancel: () => void;
}

interface Replacement {
  readonly sessions: RolloutSessionDrain;
  readonly cancel: (() => void) | undefined;
}

/** Enforces `sessionDrain` for xDS clients, timed from when this replica first lists an endpoint as draining. */
export class DrainingSessions {
  readonly #clock: Clock;
  readonly #ended: (service: ServiceKey) => void;
  readonly #drains = new Map<ServiceKey, Map<string, Drain>>();
  readonly #replacements = new Map<ServiceKey, Replacement>();
  /** The registrations that clients have seen in service. */
  readonly #served = new Map<ServiceKey, Set<string>>();

  /** @param ended called when an endpoint's sticky sessions must move to other endpoints */
  constructor(clock: Clock, ended: (service: ServiceKey) => void) {
    this.#clock = clock;
    this.#ended = ended;
  }

  /** @returns a test for whether an endpoint of the service keeps its sticky sessions */
  follow(view: ServiceView, sessionDrainMs: number): (endpoint: Endpoint) => boolean {
    const before = this.#drains.get(view.key);
    const now = new Map<string, Drain>();
    const servedBefore = this.#served.get(view.key);
    const served = new Set<string>();
    for (const endpoint of sessionDrainMs > 0 ? view.endpoints() : []) {
      const key = registrationKey(endpoint);
      if (endpoint.state !== "draining" || servedBefore?.has(key)) served.add(key);
      // A maintenance may have been reported as safe before this replica had a client for the service.
      if (endpoint.state !== "draining" || (endpoint.isInMaintenance && !served.has(key))) continue;
      now.set(key, before?.get(key) ?? this.#begin(view.key, sessionDrainMs));
      before?.delete(key);
    }
    this.#served.set(view.key, served);
    this.#forgetDrains(view.key);
    if (now.size > 0) this.#drains.set(view.key, now);
    return (endpoint) =>
      endpoint.state !== "draining" || now.get(registrationKey(endpoint))?.isOver === false;
  }

  /** @returns a test for whether an endpoint keeps its sticky sessions after the rollout has replaced its version */
  followRollout(
    view: ServiceView,
    rollout: RolloutTraffic | undefined,
    sessionDrainMs: number,
  ): (endpoint: Endpoint) => boolean {
    const sessions = this.#replacements.get(view.key)?.sessions ?? new RolloutSessionDrain();
    this.#forgetReplacement(view.key);
    if (rollout === undefined || sessionDrainMs === 0) return () => false;
    const [nowMs, wallMs] = [this.#clock.nowMs(), this.#clock.wallMs()];
    sessions.follow(rollout, view.endpoints(), sessionDrainMs, { nowMs, wallMs });
    const endMs = sessions.nextEndMs(nowMs);
    const ended = (): void => this.#ended(view.key);
    const cancel = endMs === undefined ? undefined : this.#clock.after(endMs - nowMs, ended);
    this.#replacements.set(view.key, { sessions, cancel });
    return ({ id }) => sessions.keepsSessions(id, nowMs);
  }

  forget(service: ServiceKey): void {
    this.#served.delete(service);
    this.#forgetDrains(service);
    this.#forgetReplacement(service);
  }

  #forgetReplacement(service: ServiceKey): void {
    this.#replacements.get(service)?.cancel?.();
    this.#replacements.delete(service);
  }

  #forgetDrains(service: ServiceKey): void {
    for (const { cancel } of this.#drains.get(service)?.values() ?? []) cancel();
    this.#drains.delete(service);
  }

  #begin(service: ServiceKey, sessionDrainMs: number): Drain {
    const drain: Drain = {
      isOver: false,
      cancel: this.#clock.after(sessionDrainMs, () => {
        drain.isOver = true;
        this.#ended(service);
      }),
    };
    return drain;
  }
}
