import type { ServiceCatalog } from "../../../api/registry-service.ts";
import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { IdMap } from "../../../shared/core/id-map.ts";
import { CoalescingRunner } from "../../../shared/timing/coalescing-runner.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";

export interface ServiceEndpointEntry {
  readonly view: ServiceView;
  readonly endpoint: Endpoint;
}

interface Indexed extends ServiceEndpointEntry {
  readonly id: string;
  /** The endpoint's search terms. A single term is stored as a string, because an array would double the memory. */
  readonly terms: string | readonly string[];
}

/** Returns an endpoint's search terms. An endpoint without terms is not stored in the index. */
type TermsOf = (view: ServiceView, endpoint: Endpoint) => readonly string[];

/** An index of the endpoints of all services in a catalog. Built on first use, then updated incrementally. */
export class EndpointIndex {
  readonly #termsOf: TermsOf;
  readonly #byTerm = new Map<string, Indexed | Set<Indexed>>();
  readonly #services = new Map<
    ServiceView,
    { version: number; readonly entries: IdMap<Indexed> }
  >();
  readonly #updates = new CoalescingRunner((catalog: ServiceCatalog) => this.#update(catalog));
  #version = -1;

  constructor(termsOf: TermsOf) {
    this.#termsOf = termsOf;
  }

  async terms(catalog: ServiceCatalog): Promise<string[]> {
    if (this.#version < catalog.version) await this.#updates.run(catalog);
    return [...this.#byTerm.keys()];
  }

  /** Ordered by service and id. */
  async find(catalog: ServiceCatalog, term: string): Promise<ServiceEndpointEntry[]> {
    if (this.#version < catalog.version) await this.#updates.run(catalog);
    const found = this.#byTerm.get(term) ?? new Set();
    return found instanceof Set ? new EventLoopPacer().sorted([...found], isBefore) : [found];
  }

  async #update(catalog: ServiceCatalog): Promise<void> {
    const pace = new EventLoopPacer();
    const views =
      catalog.changedSince(this.#version) ??
      new Set([...this.#services.keys(), ...catalog.services()]);
    for (const view of views) await this.#updateService(view, pace);
    this.#version = catalog.version;
  }

  /** Reindexes a service entry by entry, so that a concurrent reader misses no endpoint. */
  async #updateService(view: ServiceView, pace: EventLoopPacer): Promise<void> {
    const known = this.#services.get(view) ?? { version: -1, entries: new IdMap<Indexed>() };
    const { version, size } = view;
    if (known.version === version) return;
    const { entries } = known;
    const ids = new Set<string>();
    const delta = view.canDeltaFrom(known.version) ? view.delta(known.version, true) : undefined;
    const upserts = delta?.upserts ?? view.endpoints();
    await pace.each(upserts, (endpoint) => {
      ids.add(endpoint.id);
      this.#remove(entries, endpoint.id);
      this.#add(entries, view, endpoint);
    });
    await pace.each<{ readonly id: string }, void>(
      delta?.removals ?? entries.values(),
      ({ id }) => {
        if (!ids.has(id)) this.#remove(entries, id);
      },
    );
    if (size === 0) this.#services.delete(view);
    else this.#services.set(view, { version, entries });
  }

  #add(entries: IdMap<Indexed>, view: ServiceView, endpoint: Endpoint): void {
    const terms = this.#termsOf(view, endpoint);
    const [first] = terms;
    if (first === undefined) return;
    const entry = { id: endpoint.id, view, endpoint, terms: terms.length === 1 ? first : terms };
    entries.set(entry);
    for (const term of terms) {
      const others = this.#byTerm.get(term);
      if (others instanceof Set) others.add(entry);
      else this.#byTerm.set(term, others === undefined ? entry : new Set([others, entry]));
    }
  }

  #remove(entries: IdMap<Indexed>, id: string): void {
    const entry = entries.get(id);
    if (entry === undefined) return;
    entries.delete(id);
    for (const term of [entry.terms].flat()) {
      const all = this.#byTerm.get(term);
      if (all instanceof Set) all.delete(entry);
      if (!(all instanceof Set) || all.size === 0) this.#byTerm.delete(term);
    }
  }
}

export function* iterateServiceEndpoints(
  views: Iterable<ServiceView>,
): Generator<ServiceEndpointEntry> {
  for (const view of views) for (const endpoint of view.endpoints()) yield { view, endpoint };
}

function isBefore(a: Indexed, b: Indexed): boolean {
  return a.view === b.view ? a.id < b.id : a.view.key < b.view.key;
}
