/** Finds the pure fallbacks of a Route document, and removes them for releases without `route-fallbacks`. */
import type { BackendSpec, RouteSpec } from "./route-spec.ts";

export function weightedSpecs(backends: readonly BackendSpec[]): BackendSpec[] {
  return backends.filter(({ fallback }) => fallback !== true);
}

/** Whether the Route has a field that a release without the capability `route-fallbacks` rejects. */
export function hasFallbackFields(route: RouteSpec): boolean {
  return [route, ...(route.rules ?? [])].some(({ backends }) =>
    backends?.some(({ fallback }) => fallback !== undefined),
  );
}

export function withoutFallbacks(route: RouteSpec): RouteSpec {
  const top = weightedSpecs(route.backends ?? []).map(({ subset, weight }) => ({ subset, weight }));
  const rules = route.rules?.map((rule) =>
    rule.backends === undefined
      ? rule
      : { ...rule, backends: weightedSpecs(rule.backends).map(({ fallback: _, ...one }) => one) },
  );
  // Those releases express "all instances" at the top level only by having no backends.
  return { ...route, backends: top[0]?.subset === undefined ? undefined : top, rules };
}
