import type { AdminPages } from "../../../api/admin-pages.ts";
import { compiledRulesOf, type ServiceResources } from "../../../discovery/view-rules.ts";
import { readAccessSpec } from "../../../identity/core/access-rules.ts";
import { deliveredAccess } from "../../../identity/core/namespace-access.ts";
import { LIMITS_KIND } from "../../../routing/core/limits/limit-spec.ts";
import { mandatoryFiltersOf } from "../../../routing/core/route-fields.ts";
import type { CompiledRule } from "../../../routing/core/service-rules.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { speaksMeshTls } from "../../../shared/core/mesh-tls.ts";
import { findBypasses } from "../service-access/bypasses.ts";
import { transportRulesOf } from "../service-access/transport-rules.ts";

type RulesPage = AdminPages["rules?"];

const MAX_BYPASSES = 100;

/** Builds the body of `/rules?service=NAME`. It omits the contents of filters, which can be large. */
export function rulesPage(
  view: ServiceResources,
  endpoints: readonly Endpoint[],
  mayListNamespace: boolean,
  meshMode: string | undefined,
): RulesPage {
  const route = compiledRulesOf(view).rules;
  const { ofService, ofNamespace, isDefault } = deliveredAccess(view.resources);
  const rules = route?.rules ?? [];
  const hasCatchAll = rules.some(({ spec }) => spec.matches === undefined);
  const transport = transportRulesOf(view.resources, meshMode);
  const { bypasses, firewalledCount } = findBypasses(endpoints, transport, meshMode !== undefined);
  return {
    rules: (route === undefined || hasCatchAll ? rules : [...rules, route.fallback]).map(ruleRow),
    guards: (route?.guards ?? []).map(({ name, spec }) => ({
      name,
      matches: spec.matches,
      except: spec.except,
      checks: mandatoryFiltersOf(spec),
    })),
    limits: JSON.parse(view.resources?.find(({ kind }) => kind === LIMITS_KIND)?.spec ?? "{}"),
    access: {
      ...(readAccessSpec(ofService) ?? { isUnreadable: true }),
      ...(isDefault && { isDefault }),
      namespaceAllow: mayListNamespace ? readAccessSpec(ofNamespace)?.allow : undefined,
      unguardedCount: endpoints.filter((one) => !speaksMeshTls(one)).length,
      bypasses: bypasses.slice(0, MAX_BYPASSES),
      bypassCount: bypasses.length,
      firewalledCount,
    },
  };
}

function ruleRow({ name, spec, split }: CompiledRule): RulesPage["rules"][number] {
  const backends = spec.redirect === undefined ? split.backends : [];
  const fallbacks = spec.redirect === undefined ? split.fallbacks.map((one) => one.name) : [];
  const totalWeight = split.backends.reduce((sum, { weight }) => sum + weight, 0);
  return {
    name,
    matches: spec.matches,
    backends: backends.map((one) => ({ name: one.name, share: one.weight / totalWeight })),
    ...(fallbacks.length > 0 && { fallbacks }),
    settings: Object.keys(spec).filter((key) => !["name", "matches", "backends"].includes(key)),
  };
}
