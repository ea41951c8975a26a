import type { ServiceView } from "../../../../core/discovery/service-view.ts";
import { type Entry, entryOf } from "./entry.ts";

/** Instances with one name, as Eureka's clients see them. */
export interface Application {
  readonly name: string;
  readonly instance: readonly Entry[];
}

/** Mostly one; `ORDER_SERVICE` and `ORDER-SERVICE` are one service here, and two applications there. */
export function applicationsOf(view: ServiceView): Application[] {
  const byName = new Map<string, Entry[]>();
  for (const endpoint of view.endpoints()) {
    // Eureka's clients connect by TCP.
    if (endpoint.address.kind === "unix") continue;
    const entry = entryOf(view.service, endpoint);
    const known = byName.get(entry.app);
    if (known === undefined) byName.set(entry.app, [entry]);
    else known.push(entry);
  }
  return Array.from(byName, ([name, instance]) => ({ name, instance }));
}
