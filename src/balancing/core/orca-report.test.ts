import { expect, test } from "vitest";
import { formatOrcaReport, readOrcaReport } from "./orca-report.ts";

const SERVED = {
  inFlight: 3.256,
  idleMs: 20.104,
  errorRate: 0.5,
  meanInFlight: 4,
  requestsPerSecond: 100,
  failuresPerSecond: 50,
};

test("an ORCA report survives encoding and parsing, rounded to two decimals", () => {
  const text = formatOrcaReport(SERVED);
  expect(text).toBe(
    "TEXT application_utilization:0.8,rps_fractional:100,eps:50," +
      "named_metrics.in_flight:3.26,named_metrics.idle_ms:20.1,named_metrics.error_rate:0.5",
  );
  expect(readOrcaReport(text)).toEqual({ inFlight: 3.26, idleMs: 20.1, errorRate: 0.5 });
});

test("a nearly idle instance reports a non-zero utilisation, because other balancers ignore zero", () => {
  const text = formatOrcaReport({ ...SERVED, meanInFlight: 0.00005 });
  expect(text).toContain("application_utilization:0.00005,");
});

test("a report without Weir's metrics yields a load that is derived from its utilisation", () => {
  const text = "TEXT cpu_utilization:0.75, mem_utilization:0.1, rps_fractional:200, eps:20";
  expect(readOrcaReport(text)).toEqual({ inFlight: 3, idleMs: 0, errorRate: 0.1 });
  const application = "TEXT cpu_utilization:0.1,application_utilization:1.7";
  expect(readOrcaReport(application)?.inFlight).toBeCloseTo(99);
});

test.each([
  "TEXT cpu_utilization=0.75,rps_fractional=200,eps=20",
  'JSON {"cpu_utilization": 0.75, "rps_fractional": 200, "eps": 20, "named_metrics": {"x": 1}}',
  'JSON {"cpuUtilization": 0.75, "rpsFractional": 200, "eps": 20, "rps": "200"}',
  'JSON {"named_metrics": {"in_flight": 3, "error_rate": 0.1}}',
])("%j is parsed as a valid load report", (text) => {
  expect(readOrcaReport(text)).toEqual({ inFlight: 3, idleMs: 0, errorRate: 0.1 });
});

test.each([
  "",
  "TEXT ",
  "TEXT mem_utilization:0.5",
  "TEXT named_metrics.in_flight:-1",
  "TEXT named_metrics.in_flight:NaN",
  "TEXT named_metrics.in_flight:1e999",
  "TEXT named_metrics.in_flight:",
  "TEXT named_metrics.in_flight:1,named_metrics.idle_ms:-5",
  `TEXT ${"x:1,".repeat(500)}named_metrics.in_flight:1`,
  'JSON {"cpu_utilization": 0.5',
  'JSON {"cpu_utilization": null}',
  'JSON {"named_metrics": {"in_flight": "many"}}',
  "JSON 3",
  "BIN CQAAAAAAAOA/",
])("%j contains no usable load report", (text) => {
  expect(readOrcaReport(text)).toBeUndefined();
});
