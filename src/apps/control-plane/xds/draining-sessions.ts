import type { ServiceView } from "../../../core/discovery/service-view.ts";
import type { Endpoint } from "../../../core/model/endpoint.ts";
import type { RegistrationId, ServiceKey } from "../../../core/model/names.ts";
import type { Clock } from "../../../ports/clock.ts";

interface Drain {
  isOver: boolean;
  readonly cancel: () => void;
}

/** Counts `sessionDrain` for clients that cannot: from when this replica first listed the endpoint as draining. */
export class DrainingSessions {
  readonly #clock: Clock;
  readonly #ended: (service: ServiceKey) => void;
  readonly #drains = new Map<ServiceKey, Map<RegistrationId, Drain>>();

  /** @param ended called when the sessions of an endpoint have to move */
  constructor(clock: Clock, ended: (service: ServiceKey) => void) {
    this.#clock = clock;
    this.#ended = ended;
  }

  /** @returns whether sessions may stay at an endpoint of the service */
  follow(view: ServiceView, sessionDrainMs: number): (endpoint: Endpoint) => boolean {
    const before = this.#drains.get(view.key);
    const now = new Map<RegistrationId, Drain>();
    for (const { state, registrationId } of sessionDrainMs > 0 ? view.endpoints() : []) {
      if (state !== "draining") continue;
      now.set(registrationId, before?.get(registrationId) ?? this.#begin(view.key, sessionDrainMs));
      before?.delete(registrationId);
    }
    this.forget(view.key);
    if (now.size > 0) this.#drains.set(view.key, now);
    return ({ state, registrationId }) =>
      state !== "draining" || now.get(registrationId)?.isOver === false;
  }

  forget(service: ServiceKey): void {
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
