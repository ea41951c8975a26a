import { expect, test } from "vitest";
import { metricsText } from "../../../../test/support/telemetry/metrics-text.ts";
import { MetricsBuilder } from "../../../shared/core/metrics-text.ts";
import { mergeMetrics } from "./merged-metrics.ts";
import { familyOfSnapshot, type MetricsSnapshot, takeSnapshot } from "./metrics-snapshot.ts";

type Family = [name: string, type: "counter" | "gauge", values: Record<string, number>];

async function snapshotOf(...families: Family[]): Promise<MetricsSnapshot> {
  const text = new MetricsBuilder();
  for (const [name, type, values] of families) {
    const samples = Object.entries(values).map(([s, value]) => ({ labels: { s }, value }));
    text[type](name, "Text.", samples);
  }
  return structuredClone(await takeSnapshot(text.families));
}

const linesOf = (snapshot: MetricsSnapshot): string[] =>
  metricsText(snapshot.map(familyOfSnapshot)).match(/^\w.*/gm) ?? [];

test.each([
  ["weir_agent_requests_total", "counter", 5],
  ["weir_agent_in_flight", "gauge", 5],
  ["weir_agent_ejected_endpoints", "gauge", 3],
  ["weir_agent_endpoints", "gauge", 2],
] as const)("merging the values 2 and 3 of %s (a %s) gives %i", async (name, type, merged) => {
  const of = (value: number) => snapshotOf([name, type, { "a\nb": value }]);
  const { all } = await mergeMetrics([await of(2), await of(3)], []);
  expect(linesOf(all)).toEqual([`${name}{s="a\\nb"} ${merged}`]);
});

test("merged metrics keep the counters of exited workers, but not their gauges", async () => {
  const of = (counts: Record<string, number>) =>
    snapshotOf(["n_total", "counter", counts], ["weir_agent_in_flight", "gauge", { a: 9 }]);
  const running = [await of({ a: 1, b: 0 })];
  const first = await mergeMetrics(running, [await of({ a: 7, gone: 1 }), await of({ b: 2 })]);
  const expected = ['n_total{s="a"} 8', 'n_total{s="b"} 2', 'weir_agent_in_flight{s="a"} 9'];
  expect(linesOf(first.all)).toEqual(expected);
  expect(linesOf(first.ended)).toEqual(['n_total{s="a"} 7', 'n_total{s="b"} 2']);
  expect(linesOf((await mergeMetrics(running, [first.ended])).all)).toEqual(expected);
});

test("merging adds up the buckets of each histogram in a long family", async () => {
  const of = (from: number) => {
    const text = new MetricsBuilder();
    const samples = Array.from({ length: 1_001 }, (_, i) => from + i).map((n) => ({
      labels: { n: String(n) },
      counts: [n, 1],
      sum: 0.5,
    }));
    text.histogram("h", "Text.", [1], samples);
    return takeSnapshot(text.families);
  };
  const lines = linesOf((await mergeMetrics([await of(0), await of(1)], [])).all);
  expect(lines).toHaveLength(4 * 1_002);
  expect(lines.slice(-8, -4)).toEqual([
    'h_bucket{n="1000",le="1.0"} 2000',
    'h_bucket{n="1000",le="+Inf"} 2002',
    'h_sum{n="1000"} 1',
    'h_count{n="1000"} 2002',
  ]);
});
