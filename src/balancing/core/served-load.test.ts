import { expect, test } from "vitest";
import { MIN_STABLE_SAMPLES } from "./mean.ts";
import { ServerLoadMeter } from "./served-load.ts";

test("the reported idle response time excludes the slowdown caused by concurrent requests", () => {
  const served = new ServerLoadMeter(0);
  // Four concurrent requests share one core, so each takes 40 ms instead of 10.
  for (let round = 0; round < 50; round++) {
    const requests = Array.from({ length: 4 }, () => served.begin(round * 40));
    for (const request of requests) served.end(request, "success", round * 40 + 40);
  }
  expect(served.report(2_000).idleMs).toBeCloseTo(10, 5);
});

test("a load report blends the current number of requests in flight with the recent average", () => {
  const served = new ServerLoadMeter(0);
  const requests = [served.begin(0), served.begin(0), served.begin(0), served.begin(0)];
  expect(served.report(10_000).inFlight).toBeCloseTo(4, 5);
  for (const request of requests) served.end(request, "success", 10_000);
  expect(served.report(10_000).inFlight).toBeCloseTo(1, 5);
  expect(served.report(20_000).inFlight).toBeCloseTo(0, 5);
});

test("failed requests raise the reported error rate, but not the idle response time", () => {
  const served = new ServerLoadMeter(0);
  for (let i = 0; i < MIN_STABLE_SAMPLES; i++)
    served.end(served.begin(20 * i), "success", 20 * i + 20);
  for (let i = 0; i < 300; i++) served.end(served.begin(i), "failure", i + 1);
  for (let i = 0; i < 300; i++) served.end(served.begin(i), "cancelled", i + 1);
  const { errorRate, idleMs, inFlight } = served.report(100_000);
  expect(errorRate).toBeGreaterThan(0.99);
  expect(idleMs).toBeCloseTo(20, 6);
  expect(inFlight).toBeCloseTo(0, 5);
});

test("reported rates cover only the last few seconds", () => {
  const served = new ServerLoadMeter(0);
  let nowMs = 0;
  /** Serves sequential requests, each of which lasts half of the interval. */
  const serve = (count: number, everyMs: number, outcome: "success" | "failure") => {
    for (let i = 0; i < count; i++, nowMs += everyMs) {
      served.end(served.begin(nowMs), outcome, nowMs + everyMs / 2);
    }
  };
  serve(100_000, 1, "failure");
  serve(1_000, 20, "success");
  const report = served.report(nowMs);
  expect(report.requestsPerSecond).toBeCloseTo(50, 0);
  expect(report.failuresPerSecond).toBe(0);
  expect(report.meanInFlight).toBeCloseTo(0.5, 2);
});

test("a long-lived stream does not affect the reported idle response time", () => {
  const served = new ServerLoadMeter(0);
  for (let i = 0; i < MIN_STABLE_SAMPLES; i++)
    served.end(served.begin(20 * i), "success", 20 * i + 20);
  served.end(served.begin(200), "success", 600_020);
  expect(served.report(600_020).idleMs).toBeCloseTo(20, 6);
});

test.each([
  { outcome: "success", requestsPerSecond: 1, failuresPerSecond: 0 },
  { outcome: "failure", requestsPerSecond: 1, failuresPerSecond: 1 },
  { outcome: "cancelled", requestsPerSecond: 0, failuresPerSecond: 0 },
] as const)(
  "a load report's rates include the request whose response carries the report: $outcome",
  ({ outcome, ...rates }) => {
    const served = new ServerLoadMeter(0);
    const request = served.begin(0);
    expect(served.report(20, outcome)).toMatchObject(rates);
    served.end(request, outcome, 20);
    expect(served.report(20)).toMatchObject(rates);
  },
);

test.each([0, 30])(
  "one long download at position %i barely changes the reported idle response time",
  (at) => {
    const served = new ServerLoadMeter(0);
    let nowMs = 0;
    for (let i = 0; i < at + MIN_STABLE_SAMPLES; i++) {
      const request = served.begin(nowMs);
      nowMs += i === at ? 30_000 : 20;
      served.end(request, "success", nowMs);
    }
    expect(served.report(nowMs).idleMs).toBeGreaterThan(20);
    expect(served.report(nowMs).idleMs).toBeLessThan(26);
  },
);

test("client errors raise the reported error rate, but do not affect the idle response time", () => {
  const served = new ServerLoadMeter(0);
  for (let i = 0; i < 200; i++) served.end(served.begin(i), "client_error", i + 0.5);
  expect(served.report(200)).toMatchObject({ idleMs: 0, errorRate: expect.closeTo(1, 2) });
});
