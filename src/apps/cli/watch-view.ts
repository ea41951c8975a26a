import type { EndpointsUpdate } from "../../discovery/core/update.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { formatAddress, type Metadata } from "../../shared/core/instance.ts";
import { hasAllLabels } from "./filters.ts";

export interface WatchEvent {
  readonly kind: "added" | "changed" | "removed";
  readonly namespace: string;
  readonly service: string;
  /** The current endpoint, or the last known one when it was removed. */
  readonly endpoint: Endpoint;
  readonly reason: string;
}

/** Tracks the endpoints that `weir watch` has printed for one service, and turns updates into change events. */
export class WatchView {
  readonly #seen = new Map<string, Endpoint>();
  #isFirst = true;
  readonly #filter: Metadata;

  /** @param filter only endpoints with all of these labels are shown. */
  constructor(filter: Metadata) {
    this.#filter = filter;
  }

  /** @param endpoints the service's endpoints after `update` was applied */
  apply(endpoints: readonly Endpoint[], update: EndpointsUpdate): WatchEvent[] {
    const now = new Map(endpoints.map((endpoint) => [endpoint.id, endpoint]));
    const reasons = new Map(update.removals.map(({ id, reason }) => [id, reason]));
    const gone = [...this.#seen.values()].filter(
      ({ id, registrationId }) =>
        !now.has(id) || (reasons.has(id) && now.get(id)?.registrationId !== registrationId),
    );
    const events = [
      ...gone.flatMap(({ id }) => this.#remove(update, id, reasons.get(id) ?? "no longer listed")),
      ...endpoints.flatMap((one) => (this.#seen.get(one.id) === one ? [] : this.#put(update, one))),
    ];
    this.#isFirst = false;
    return events;
  }

  #put(update: EndpointsUpdate, endpoint: Endpoint): WatchEvent[] {
    const { namespace, service } = update;
    if (!hasAllLabels(endpoint.metadata, this.#filter)) {
      return this.#remove(update, endpoint.id, "its labels no longer match");
    }
    const former = this.#seen.get(endpoint.id);
    this.#seen.set(endpoint.id, endpoint);
    if (former === undefined) {
      const reason = this.#isFirst ? "already registered" : "registered";
      return [{ kind: "added", namespace, service, endpoint, reason }];
    }
    const reason = difference(former, endpoint);
    return reason === "" ? [] : [{ kind: "changed", namespace, service, endpoint, reason }];
  }

  #remove(update: EndpointsUpdate, id: string, reason: string): WatchEvent[] {
    const { namespace, service } = update;
    const endpoint = this.#seen.get(id);
    if (!this.#seen.delete(id) || endpoint === undefined) return [];
    return [{ kind: "removed", namespace, service, endpoint, reason }];
  }
}

/** Describes the changes; empty when there are none. */
function difference(former: Endpoint, now: Endpoint): string {
  const changes = [];
  if (former.registrationId !== now.registrationId) changes.push("a new process");
  if (former.state !== now.state) changes.push(`${former.state} -> ${now.state}`);
  if (former.weight !== now.weight) changes.push(`weight ${former.weight} -> ${now.weight}`);
  if (former.priority !== now.priority) {
    changes.push(`priority ${former.priority} -> ${now.priority}`);
  }
  if (formatEndpointAddress(former) !== formatEndpointAddress(now)) {
    changes.push(`address ${formatEndpointAddress(former)} -> ${formatEndpointAddress(now)}`);
  }
  if (changes.length === 0 && former.hash !== now.hash) changes.push("labels, ports or locality");
  return changes.join(", ");
}

export function formatEndpointAddress({ address, ports }: Endpoint): string {
  return formatAddress(address, ports[0]?.port ?? 0);
}
