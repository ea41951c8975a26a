import type { CompiledRule, ServiceRules } from "../../routing/core/service-rules.ts";
import { backendsAndFallbacks } from "../../routing/core/split.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import type { RouteTraffic } from "../../telemetry/core/traffic-report.ts";

export const REDIRECT_BACKEND_NAME = "redirect";

/** Counts the finished attempts of one rule and backend. Has no histogram, because a service may have thousands. */
export class RouteCounts implements RouteTraffic {
  readonly rule: string;
  readonly backend: string;
  succeeded = 0;
  failed = 0;
  latencySumMs = 0;
  #told = { succeeded: 0, failed: 0, latencySumMs: 0 };

  constructor(rule: string, backend: string) {
    this.rule = rule;
    this.backend = backend;
  }

  add(outcome: AttemptOutcome, latencyMs: number): void {
    if (outcome === "cancelled") return;
    if (outcome === "failure") this.failed += 1;
    else this.succeeded += 1;
    this.latencySumMs += latencyMs;
  }

  /** Returns the increase since the last call, or `undefined` if there is none. */
  takeNew(): RouteTraffic | undefined {
    const { rule, backend, succeeded, failed, latencySumMs } = this;
    const told = this.#told;
    if (succeeded === told.succeeded && failed === told.failed) return undefined;
    this.#told = { succeeded, failed, latencySumMs };
    return {
      rule,
      backend,
      succeeded: succeeded - told.succeeded,
      failed: failed - told.failed,
      latencySumMs: latencySumMs - told.latencySumMs,
    };
  }
}

/** The counters of one service's rules. A counter resets when its rule or backend is renamed. */
export class RouteStats {
  readonly #byRule = new Map<string, Map<string, RouteCounts>>();

  *all(): Iterable<RouteCounts> {
    for (const backends of this.#byRule.values()) yield* backends.values();
  }

  of(rule: string, backend: string): RouteCounts {
    const known = this.#byRule.get(rule)?.get(backend);
    if (known !== undefined) return known;
    const counts = new RouteCounts(rule, backend);
    this.#byRule.getOrInsertComputed(rule, () => new Map()).set(backend, counts);
    return counts;
  }

  keepOnly(rules: ServiceRules | undefined): void {
    const all = rules === undefined ? [] : [rules.fallback, ...rules.rules];
    const byName = new Map(all.map((rule) => [rule.name, rule]));
    for (const [name, backends] of this.#byRule) {
      const rule = byName.get(name);
      for (const backend of backends.keys())
        if (!ruleHasBackend(rule, backend)) backends.delete(backend);
      if (backends.size === 0) this.#byRule.delete(name);
    }
  }
}

/** @param backend the name under which the backend's requests are counted */
export function ruleHasBackend(rule: CompiledRule | undefined, backend: string): boolean {
  if (rule?.spec.redirect !== undefined) return backend === REDIRECT_BACKEND_NAME;
  if (backend === `mirror ${rule?.handling.mirror?.backend.name}`) return true;
  return (
    rule !== undefined && backendsAndFallbacks(rule.split).some(({ name }) => name === backend)
  );
}
