import type { ServiceMeasures } from "./facts.ts";
import { type Rule, weir } from "./rule.ts";
import { nameOf, ofServices } from "./service-rules.ts";

/** Minimum failures for a meaningful rate. */
const MIN_FAILED = 5;

/** With fewer requests, the 99th percentile is a single one. */
const MIN_PER_SECOND = 0.5;

function ofTraffic(
  find: (measured: ServiceMeasures, limit: number) => string | undefined,
): Rule["find"] {
  return ofServices((service, facts, limit) => {
    const what = service.measured && find(service.measured, limit);
    return what === undefined ? [] : [{ what, fix: weir(facts, `endpoints ${nameOf(service)}`) }];
  });
}

export const TRAFFIC_RULES: readonly Rule[] = [
  {
    id: "service-errors",
    severity: "error",
    title: "Too many requests to a service fail",
    why: "Its clients see errors, after all retries.",
    alarm: { forMs: 60_000, limit: 5, limitName: "percent" },
    find: ofTraffic(({ ended, failed, usableCount }, percent) => {
      const share = (100 * failed) / Math.max(1, ended);
      // Without an instance all requests fail: that is an alarm of its own.
      if (usableCount === 0 || failed < MIN_FAILED || share <= percent) return undefined;
      return `${rounded(share)} % of its requests failed: ${Math.round(failed)} of ${Math.round(ended)} within two minutes.`;
    }),
  },
  {
    id: "service-slow",
    severity: "warning",
    title: "The 99th percentile of a service's latency is too high",
    why: "One request of a hundred takes longer than that, and its clients may give up.",
    alarm: { forMs: 300_000, limit: 2_000, limitName: "above" },
    find: ofTraffic(({ perSecond, p99Ms = 0 }, aboveMs) => {
      if (perSecond < MIN_PER_SECOND || p99Ms <= aboveMs) return undefined;
      const seconds = Number.isFinite(p99Ms) ? `about ${rounded(p99Ms / 1_000)} s` : "minutes";
      return `Its slowest requests take ${seconds} (99th percentile).`;
    }),
  },
];

function rounded(value: number): number {
  return value < 10 ? Math.round(value * 10) / 10 : Math.round(value);
}
