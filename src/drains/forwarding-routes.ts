import type { Discovery } from "../discovery/discovery.ts";
import { compiledRulesOf } from "../discovery/view-rules.ts";
import { LAST_HOP_OF_FALLBACKS } from "../routing/core/decide.ts";
import type { ServiceRules } from "../routing/core/service-rules.ts";
import type { ServiceKey } from "../shared/core/names.ts";

/** Tells which Routes name a service, at one version of the mesh. */
export class ForwardingRoutes {
  readonly version: number;
  readonly #byDestination = new Map<ServiceKey, ServiceRules[]>();

  constructor(discovery: Discovery) {
    this.version = discovery.version;
    for (const view of discovery.views()) {
      const rules = view.resources && compiledRulesOf(view).rules;
      if (rules === undefined) continue;
      for (const other of rules.others) {
        const routes = this.#byDestination.get(other) ?? [];
        routes.push(rules);
        this.#byDestination.set(other, routes);
      }
    }
  }

  to(service: ServiceKey): readonly ServiceRules[] {
    return this.#byDestination.get(service) ?? [];
  }

  /** Whether every request reaches the service's Route early enough for another service to replace a backend. */
  allowsFallbackServices(service: ServiceKey, hop = 0): boolean {
    return (
      hop < LAST_HOP_OF_FALLBACKS &&
      this.to(service).every((one) => this.allowsFallbackServices(one.service, hop + 1))
    );
  }
}
