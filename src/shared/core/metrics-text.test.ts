import { expect, test } from "vitest";
import { metricsText } from "../../../test/support/telemetry/metrics-text.ts";
import { formatMetrics, MetricsBuilder, withLabels } from "./metrics-text.ts";

test("MetricsBuilder prints metric families with escaped labels and cumulative buckets", () => {
  const text = new MetricsBuilder();
  text.counter("a_total", "All.", [{ labels: { x: 'q"\\\n' }, value: 3 }]);
  text.gauge("b", "Now.", [{ value: 0.5 }]);
  text.histogram("c_seconds", "Long.", [0.1, 1], [{ counts: [1, 2, 4], sum: 9 }]);
  expect(metricsText(text.families)).toBe(`# HELP a_total All.
# TYPE a_total counter
a_total{x="q\\"\\\\\\n"} 3
# HELP b Now.
# TYPE b gauge
b 0.5
# HELP c_seconds Long.
# TYPE c_seconds histogram
c_seconds_bucket{le="0.1"} 1
c_seconds_bucket{le="1.0"} 3
c_seconds_bucket{le="+Inf"} 7
c_seconds_sum 9
c_seconds_count 7
`);
});

test("added labels precede a series' own labels and its bucket bound", () => {
  const text = new MetricsBuilder();
  text.gauge("a", "Now.", [{ value: 1 }]);
  text.histogram("b", "Long.", [], [{ labels: { x: "y" }, counts: [2], sum: 3 }]);
  const page = metricsText(text.families.map((family) => withLabels(family, { p: 'q"' })));
  expect(page.split("\n").filter((line) => /^\w/.test(line))).toEqual([
    'a{p="q\\""} 1',
    'b_bucket{p="q\\"",x="y",le="+Inf"} 2',
    'b_sum{p="q\\"",x="y"} 3',
    'b_count{p="q\\"",x="y"} 2',
  ]);
});

test("families of one name are written as one, with a series for each part of a split counter", () => {
  const text = new MetricsBuilder();
  text.counterBy("a_total", "All.", "to", ["x", "y"], [{ counts: { x: 1, y: 2 } }]);
  text.gauge("b", "Now.", []);
  text.counterBy(
    "a_total",
    "All.",
    "to",
    ["x", "y"],
    [{ labels: { p: "q" }, counts: { x: 3, y: 4 } }],
  );
  expect(metricsText(text.families)).toBe(`# HELP a_total All.
# TYPE a_total counter
a_total{to="x"} 1
a_total{to="y"} 2
a_total{p="q",to="x"} 3
a_total{p="q",to="y"} 4
# HELP b Now.
# TYPE b gauge
`);
});

test("a histogram is read when its turn comes, and all its lines at once", () => {
  const live = { counts: [0, 0], sum: 0 };
  const text = new MetricsBuilder();
  text.histogram(
    "h",
    "Long.",
    [1],
    ["a", "b"].values().map((n) => ({ labels: { n }, ...live })),
  );
  let page = "";
  for (const piece of formatMetrics(text.families)) {
    page += piece;
    live.counts.fill(++live.sum);
  }
  expect(page.match(/\d+$/gm)?.join()).toBe("1,2,1,2,2,4,2,4");
});
