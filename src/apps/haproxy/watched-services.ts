import type { WatchedServices } from "../../client/endpoint-watch.ts";
import type { ApplyResult } from "../../core/discovery/apply-result.ts";
import type { Update } from "../../core/discovery/update.ts";
import type { Endpoint } from "../../core/model/endpoint.ts";
import { type ServiceKey, serviceKey } from "../../core/model/names.ts";
import type { ServiceSubscription } from "../../ports/watch-source.ts";
import type { ServedService } from "./served-service.ts";

/** A draining endpoint that was reported with requests. */
interface BusyEndpoint {
  readonly key: ServiceKey;
  readonly endpoint: Endpoint;
}

/** The services of a `weir haproxy`, for its Watch stream. */
export class HaproxyServices implements WatchedServices {
  readonly wantsAll = false;
  readonly #services: ReadonlyMap<ServiceKey, ServedService>;
  /** By registration id. */
  readonly #busy = new Map<string, BusyEndpoint>();

  constructor(services: readonly ServedService[]) {
    this.#services = new Map(
      services.map((service) => [serviceKey(service.namespace, service.service), service]),
    );
  }

  subscriptions(): ServiceSubscription[] {
    return Array.from(this.#services.values(), subscriptionOf);
  }

  resumeOf(namespace: string, service: string): ServiceSubscription {
    const known = this.#services.get(serviceKey(namespace, service));
    return known ? subscriptionOf(known) : { namespace, service, resume: undefined };
  }

  forgetPosition(namespace: string, service: string): void {
    this.#services.get(serviceKey(namespace, service))?.set.forgetPosition();
  }

  apply(update: Update, epoch: number): ApplyResult | undefined {
    if (update.type === "service") return undefined;
    return this.#services.get(serviceKey(update.namespace, update.service))?.apply(update, epoch);
  }

  /** Resolves when every HAProxy has what is known of a service now. */
  async applied(namespace: string, service: string): Promise<void> {
    await this.#services.get(serviceKey(namespace, service))?.applied();
  }

  drainingOf(key: ServiceKey): readonly Endpoint[] {
    const endpoints = this.#services.get(key)?.set.endpoints() ?? [];
    return endpoints.filter(({ state }) => state === "draining");
  }

  /** None: `takeIdle` goes on with endpoints that leave while they drain. */
  retiredOf(): readonly Endpoint[] {
    return [];
  }

  inFlightOf(key: ServiceKey, endpoint: Endpoint): number {
    const count = this.#services.get(key)?.requestsTo(endpoint) ?? 0;
    if (count > 0) this.#busy.set(endpoint.registrationId, { key, endpoint });
    return count;
  }

  /** The draining endpoints that have become idle since the last call. */
  takeIdle(): readonly BusyEndpoint[] {
    const idle = [...this.#busy.values()].filter(
      ({ key, endpoint }) => this.#services.get(key)?.requestsTo(endpoint) === 0,
    );
    for (const { endpoint } of idle) this.#busy.delete(endpoint.registrationId);
    return idle;
  }
}

function subscriptionOf({ namespace, service, set }: ServedService): ServiceSubscription {
  return { namespace, service, resume: set.resumeToken() };
}
