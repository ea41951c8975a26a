import { expect, test } from "vitest";
import { mergedMetrics } from "./merged-metrics.ts";

const family = (name: string, type: string, ...samples: string[]) =>
  [`# HELP ${name} text`, `# TYPE ${name} ${type}`, ...samples.map((one) => name + one), ""].join(
    "\n",
  );

test.each([
  ["weir_agent_requests_total", "counter", 5],
  ["weir_agent_in_flight", "gauge", 5],
  ["weir_agent_ejected_endpoints", "gauge", 3],
  ["weir_agent_endpoints", "gauge", 2],
])("2 and 3 of %s, a %s, make %i", (name, type, merged) => {
  const of = (value: number) => family(name, type, `{service="a b"} ${value}`);
  expect(mergedMetrics([of(2), of(3)])).toBe(of(merged));
});

test("an ended worker leaves its counts, but neither its gauges nor series that are gone", () => {
  const counts = (...samples: string[]) => family("n_total", "counter", ...samples);
  const inFlight = (value: number) => family("weir_agent_in_flight", "gauge", ` ${value}`);
  const ended = counts('{s="a"} 7', '{s="gone"} 1') + inFlight(9);
  expect(mergedMetrics([counts('{s="a"} 1') + inFlight(1)], [ended])).toBe(
    counts('{s="a"} 8') + inFlight(1),
  );
});
