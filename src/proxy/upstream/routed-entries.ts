import { MAX_HOPS } from "../../routing/core/decide.ts";
import { type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";
import type { ServiceEntry, ServiceTable } from "./service-table.ts";

/** Watches a service, the services that its rules refer to, and their standby groups. */
export class RoutedServiceWatcher {
  readonly #table: ServiceTable;
  readonly #entry: ServiceEntry;
  readonly #listener: () => void;
  readonly #followed = new Map<ServiceEntry, () => void>();

  /** @param listener called when the endpoints or rules of any watched service change */
  constructor(table: ServiceTable, entry: ServiceEntry, listener: () => void) {
    this.#table = table;
    this.#entry = entry;
    this.#listener = listener;
    this.#follow();
  }

  entries(): Iterable<ServiceEntry> {
    return this.#followed.keys();
  }

  stop(): void {
    for (const unfollow of this.#followed.values()) unfollow();
    this.#followed.clear();
  }

  #follow(): void {
    const wanted = new Set([this.#entry]);
    for (let hop = 0; hop < MAX_HOPS; hop++) {
      const named = [...wanted].flatMap(({ upstream }) => upstream.rules?.others ?? []);
      for (const entry of named.flatMap((key) => this.#subscribe(key) ?? [])) wanted.add(entry);
    }
    for (const { service } of [...wanted].flatMap(
      ({ upstream }) => upstream.standby?.groups ?? [],
    )) {
      const target = this.#table.entry(service.key);
      if (target !== undefined) wanted.add(target);
    }
    for (const [entry, unfollow] of this.#followed) {
      if (wanted.delete(entry)) continue;
      unfollow();
      this.#followed.delete(entry);
    }
    for (const entry of wanted) {
      const unfollow = this.#table.follow(entry, () => {
        this.#follow();
        this.#listener();
      });
      this.#followed.set(entry, unfollow);
    }
  }

  #subscribe(key: ServiceKey): ServiceEntry | undefined {
    const { namespace, service } = splitServiceKey(key);
    return this.#table.subscribe(namespace, service);
  }
}
