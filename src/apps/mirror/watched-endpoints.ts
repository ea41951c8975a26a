import type { WatchedServices } from "../../client/endpoint-watch.ts";
import type { ApplyResult } from "../../core/discovery/apply-result.ts";
import { EndpointSet } from "../../core/discovery/endpoint-set.ts";
import type { Update } from "../../core/discovery/update.ts";
import type { Endpoint } from "../../core/model/endpoint.ts";
import { invariant } from "../../core/model/invariant.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../../core/model/names.ts";
import type { ServiceSubscription } from "../../ports/watch-source.ts";

interface Watched {
  readonly set: EndpointSet;
  /** Until a server has answered that knows all instances, what is missing may still come. */
  isKnown: boolean;
}

/** The instances of some services, for a program that only reads them. */
export class WatchedEndpoints implements WatchedServices {
  readonly wantsAll = false;
  readonly #services: ReadonlyMap<ServiceKey, Watched>;
  readonly #changed: (key: ServiceKey, endpoints: readonly Endpoint[]) => void;

  /** @param changed is called with all endpoints, first when a server has told all of them */
  constructor(
    keys: readonly ServiceKey[],
    changed: (key: ServiceKey, endpoints: readonly Endpoint[]) => void,
  ) {
    this.#services = new Map(keys.map((key) => [key, { set: new EndpointSet(), isKnown: false }]));
    this.#changed = changed;
  }

  subscriptions(): ServiceSubscription[] {
    return [...this.#services.keys()].map((key) => {
      const { namespace, service } = splitServiceKey(key);
      return this.resumeOf(namespace, service);
    });
  }

  apply(update: Update, epoch: number): ApplyResult | undefined {
    const key = serviceKey(update.namespace, update.service);
    const watched = this.#services.get(key);
    if (update.type === "service" || watched === undefined) return undefined;
    const result = watched.set.apply(update, epoch);
    const isFirst = !watched.isKnown && update.settled && result.outcome === "applied";
    watched.isKnown ||= isFirst;
    if (isFirst || (watched.isKnown && result.changed)) this.#changed(key, watched.set.endpoints());
    return result;
  }

  forgetPosition(namespace: string, service: string): void {
    this.#services.get(serviceKey(namespace, service))?.set.forgetPosition();
  }

  resumeOf(namespace: string, service: string): ServiceSubscription {
    const watched = this.#services.get(serviceKey(namespace, service));
    invariant(watched !== undefined, "only watched services are resumed");
    return { namespace, service, resume: watched.set.resumeToken() };
  }

  inFlightOf(): number {
    return 0;
  }

  drainingOf(): readonly Endpoint[] {
    return [];
  }

  retiredOf(): readonly Endpoint[] {
    return [];
  }
}
