import type { ServiceView } from "./core/service-view.ts";
import { newestVersion } from "./service-long-polls.ts";

/** Returns a function that computes its result once for each version of a service. */
export function oncePerVersion<Value>(
  compute: (view: ServiceView) => Value,
): (view: ServiceView) => Value {
  const results = new WeakMap<ServiceView, { version: number; value: Value }>();
  return (view) => {
    const [known, version] = [results.get(view), newestVersion(view)];
    if (known?.version === version) return known.value;
    const value = compute(view);
    results.set(view, { version, value });
    return value;
  };
}
