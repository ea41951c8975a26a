import type { BackendSpec } from "./route-spec.ts";

/** Returns the backends that are not pure fallbacks. */
export function weightedSpecs(backends: readonly BackendSpec[]): BackendSpec[] {
  return backends.filter(({ fallback }) => fallback !== true);
}
