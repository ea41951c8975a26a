import { expect, test } from "vitest";
import { OrcaLoadReport } from "../gen/xds/data/orca/v3/orca_load_report.ts";
import { decodeOrcaReport, encodeOrcaReport } from "./binary-orca-report.ts";

const NOTHING: OrcaLoadReport = {
  cpuUtilization: 0,
  applicationUtilization: 0,
  rpsFractional: 0,
  eps: 0,
  namedMetrics: new Map(),
};

test("an ORCA load report is unchanged by encoding and decoding", () => {
  const load = { inFlight: 3.256, idleMs: 20.104, errorRate: 0.5 };
  const rates = { meanInFlight: 4, requestsPerSecond: 100, failuresPerSecond: 50 };
  const bytes = encodeOrcaReport({ ...load, ...rates });
  expect(decodeOrcaReport(bytes)).toEqual(load);
  const { applicationUtilization, rpsFractional, eps } = OrcaLoadReport.decode(bytes);
  expect([applicationUtilization, rpsFractional, eps]).toEqual([0.8, 100, 50]);
});

test.each([
  { what: "no utilisation", bytes: OrcaLoadReport.encode({ ...NOTHING, eps: 1 }).finish() },
  {
    what: "a negative one",
    bytes: OrcaLoadReport.encode({ ...NOTHING, cpuUtilization: -1 }).finish(),
  },
  { what: "half a message", bytes: Uint8Array.of(9, 0, 0) },
])("an ORCA report with $what decodes to undefined", ({ bytes }) => {
  expect(decodeOrcaReport(bytes)).toBeUndefined();
});
