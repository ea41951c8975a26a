import type { ServiceView } from "../discovery/core/service-view.ts";
import type { Discovery } from "../discovery/discovery.ts";
import { compiledRulesOf } from "../discovery/view-rules.ts";
import { LAST_HOP_OF_FALLBACKS } from "../routing/core/decide.ts";
import { isInSubset } from "../routing/core/label-subset.ts";
import { type LastResortUse, lastResortUsesOf } from "../routing/core/last-resort.ts";
import type { ServiceRules } from "../routing/core/service-rules.ts";
import type { Endpoint } from "../shared/core/endpoint.ts";
import type { ServiceKey } from "../shared/core/names.ts";

/** Tells which Routes name a service, at one version of the mesh's resources. */
export class ForwardingRoutes {
  readonly version: number;
  readonly #byDestination = new Map<ServiceKey, ServiceRules[]>();
  readonly #uses = new WeakMap<ServiceView, readonly (readonly LastResortUse[])[]>();
  readonly #usesOfEndpoint = new WeakMap<Endpoint, readonly (readonly LastResortUse[])[]>();

  constructor(discovery: Discovery) {
    this.version = discovery.resourcesVersion;
    for (const view of discovery.views()) {
      const rules = view.resources && compiledRulesOf(view).rules;
      if (rules === undefined) continue;
      for (const other of rules.others) {
        this.#byDestination.getOrInsert(other, []).push(rules);
      }
    }
  }

  /** Returns the uses of an endpoint as a last resort, in groups with the same subset. */
  usesOf(view: ServiceView, endpoint: Endpoint): readonly (readonly LastResortUse[])[] {
    return this.#usesOfEndpoint.getOrInsertComputed(endpoint, () =>
      this.#usesIn(view).filter(([first]) => isInSubset(endpoint.metadata, first?.subset)),
    );
  }

  #usesIn(view: ServiceView): readonly (readonly LastResortUse[])[] {
    return this.#uses.getOrInsertComputed(view, () => {
      const uses = [compiledRulesOf(view).rules, ...this.#to(view.key)].flatMap((rules) =>
        rules ? lastResortUsesOf(rules, view.key, this.#allowsFallbackServices(rules.service)) : [],
      );
      return [...Map.groupBy(uses, ({ subset }) => JSON.stringify(subset)).values()];
    });
  }

  #to(service: ServiceKey): readonly ServiceRules[] {
    return this.#byDestination.get(service) ?? [];
  }

  /** Whether every request reaches the service's Route early enough for another service to replace a backend. */
  #allowsFallbackServices(service: ServiceKey, hop = 0): boolean {
    return (
      hop < LAST_HOP_OF_FALLBACKS &&
      this.#to(service).every((one) => this.#allowsFallbackServices(one.service, hop + 1))
    );
  }
}
