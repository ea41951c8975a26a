import { withoutGuards } from "../routing/core/guarded-route.ts";
import { compileRules, type ServiceRules } from "../routing/core/service-rules.ts";
import { readRules, routingResources } from "../routing/schema/route-documents.ts";
import { SPEC_VALUE_PARSERS } from "../routing/schema/route-schema.ts";
import type { ServiceView } from "./core/service-view.ts";

interface Compiled {
  /** A cache key that changes when the rules change. */
  readonly revisions: string;
  readonly rules: ServiceRules | undefined;
}

const compiled = new WeakMap<ServiceView, Compiled>();

/** Returns a service's compiled routing rules. As in agents, the previous rules stay in force if new ones are invalid. */
export function compiledRulesOf(view: ServiceView): Compiled {
  const resources = routingResources(view.resources);
  const revisions = resources.map(({ revision }) => revision).join();
  const former = compiled.get(view) ?? { revisions: "", rules: undefined };
  if (former.revisions === revisions) return former;
  const rules = readRules(view.key, resources);
  const next = { revisions, rules: typeof rules === "string" ? former.rules : rules };
  compiled.set(view, next);
  return next;
}

const guardless = new WeakMap<ServiceRules, ServiceRules>();

/** Returns a service's routing rules for clients that cannot run route filters. */
export function rulesWithoutFilters(view: ServiceView): ServiceRules | undefined {
  const { rules } = compiledRulesOf(view);
  if (rules?.isGuarded !== true) return rules;
  const closed =
    guardless.get(rules) ??
    compileRules(rules.service, withoutGuards(rules.spec), rules.rollout, SPEC_VALUE_PARSERS);
  guardless.set(rules, closed);
  return closed;
}
