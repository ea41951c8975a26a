import { expect, test } from "vitest";
import {
  aTrafficReport,
  equalLatencies,
} from "../../../../test/support/telemetry/traffic-reports.ts";
import { NO_CONNECTIONS } from "../connection-counts.ts";
import { EMPTY_OUTBOUND, type OutboundTraffic, type RequestCount } from "../traffic-report.ts";
import { MeshHealth } from "./mesh-health.ts";
import { ServiceHealth } from "./service-health.ts";

const THRESHOLDS = { failed: 5, refused: 10, abandoned: 10, broken: 10, slow: 2_000 };
const MINUTE_MS = 60_000;

function requests(...rows: Partial<RequestCount>[]) {
  const row = { operation: "GET /", endpoint: "a", cause: "", count: 10, ...equalLatencies(0, 0) };
  const all = rows.map((one) => ({ outcome: "success" as const, ...row, ...one }));
  return aTrafficReport({ requests: all }) as OutboundTraffic;
}

function connections(open: number, closed: object) {
  const counts = { ...NO_CONNECTIONS, open, closed: { ...NO_CONNECTIONS.closed, ...closed } };
  return aTrafficReport({ endpoints: [{ connections: counts }] }) as OutboundTraffic;
}

test.each([
  [{ outcome: "server_error", cause: "500" }, "failed", "500"],
  [{ outcome: "no_response", cause: "timeout" }, "failed", "timeout"],
  [{ outcome: "refused", cause: "access" }, "refused", "refused by access"],
  [{ outcome: "abandoned" }, "abandoned", ""],
  [equalLatencies(10, 2_300), "slow", ""],
] as const)(
  "an incident names its symptom, operation and cause (case %#)",
  (row, symptom, cause) => {
    const health = new ServiceHealth(THRESHOLDS);
    health.record(requests({ ...row, operation: "Put" }, equalLatencies(10, 1_700)), 0);
    expect(health.incidents(MINUTE_MS)).toEqual({
      [symptom]: expect.objectContaining({ failures: 10, total: 20, operation: "Put", cause }),
    });
  },
);

test.each([
  ["never served is no incident", 0, undefined],
  ["served before is an incident", 1, expect.objectContaining({ operation: "Pay" })],
])("a Route's refusal of an operation that was %s", (_, servedSeconds, expected) => {
  const health = new ServiceHealth(THRESHOLDS);
  const refusal = { outcome: "refused", cause: "rule:gone" } as const;
  for (let second = 0; second < 20; second++)
    callShop(health, second, second < servedSeconds ? { outcome: "success", cause: "" } : refusal);
  expect(health.incidents(20_000).refused).toEqual(expected);
});

test("a more frequent cause replaces the main cause, but an equally frequent cause does not", () => {
  const health = new ServiceHealth(THRESHOLDS);
  const causes = ["500", "502", "500", "502", "502", "502"].map((cause, second) => {
    health.record(requests({ outcome: "server_error", cause }), second * 1_000);
    return health.incidents(second * 1_000).failed?.cause;
  });
  expect(causes).toEqual(["500", "500", "500", "500", "502", "502"]);
});

test("raising the thresholds ends the incidents that are within the new thresholds", () => {
  const health = new ServiceHealth(THRESHOLDS);
  health.record(requests({ outcome: "server_error" }, equalLatencies(10, 3_000)), 0);
  expect(Object.keys(health.incidents(0))).toEqual(["failed", "slow"]);
  health.setThresholds({ ...THRESHOLDS, failed: 60, slow: 4_000 });
  expect(health.incidents(0)).toEqual({});
});

test("the connections that one restart resets are reported for 30 s", () => {
  const health = new ServiceHealth(THRESHOLDS);
  health.record(connections(0, { reset: 8, unanswered: 2 }), 0);
  expect(health.incidents(30_000).broken).toMatchObject({ failures: 8, total: 10, cause: "reset" });
  expect(health.incidents(30_001)).toEqual({});
});

test("dropped connections are reported until a connection stays open", () => {
  const health = new ServiceHealth(THRESHOLDS);
  for (let i = 0; i < 5; i++) health.record(connections(0, { dropped: 1 }), i * MINUTE_MS);
  expect(health.incidents(60 * MINUTE_MS).broken).toMatchObject({ failures: 5 });
  health.record(connections(1, {}), 61 * MINUTE_MS);
  expect(health.incidents(61 * MINUTE_MS)).toEqual({});
});

test("a caller that fails every ten minutes counts as stopped after thirty minutes", () => {
  const health = new ServiceHealth(THRESHOLDS);
  const failAt = (minute: number) =>
    health.record(requests({ outcome: "no_response" }), minute * MINUTE_MS);
  const isCalledAt = (minute: number) => health.hasFailingCallers(minute * MINUTE_MS);
  failAt(0);
  expect([2, 3].map(isCalledAt)).toEqual([true, false]);
  failAt(10);
  failAt(20);
  expect([50, 51].map(isCalledAt)).toEqual([true, false]);
});

test.each([
  [1, []],
  [6, ["slow"]],
])(
  "with a threshold of 5 minutes, requests of %i minutes cause the incidents %j",
  (minutes, symptoms) => {
    const health = new ServiceHealth({ ...THRESHOLDS, slow: 5 * MINUTE_MS });
    health.record(requests(equalLatencies(10, minutes * MINUTE_MS)), 0);
    expect(Object.keys(health.incidents(0))).toEqual(symptoms);
  },
);

test("a restarted replica reports rarely reset connections for as long as the former process would", () => {
  const [former, restarted] = [new ServiceHealth(THRESHOLDS), new ServiceHealth(THRESHOLDS)];
  for (let i = 0; i < 6; i++) former.record(connections(0, { reset: 1 }), i * MINUTE_MS);
  restarted.adopt("broken", former.incidents(6 * MINUTE_MS).broken as never, 6 * MINUTE_MS);
  const failuresAt = (minute: number) =>
    [former, restarted].map((one) => one.incidents(minute * MINUTE_MS).broken?.failures);
  expect(failuresAt(8)).toEqual([6, 6]);
  expect(failuresAt(9)).toEqual([undefined, undefined]);
});

function callShop(
  health: ServiceHealth,
  second: number,
  pay: Pick<RequestCount, "outcome" | "cause">,
) {
  const row = { endpoint: "a", latency: [], latencySumMs: 0 };
  const requests: RequestCount[] = [
    { ...row, operation: "Browse", outcome: "success", cause: "", count: 1_000 },
    { ...row, operation: "Pay", ...pay, count: 1 },
  ];
  health.record({ ...EMPTY_OUTBOUND, namespace: "a", service: "b", requests }, second * 1_000);
}

test.each([
  ["failed", { outcome: "server_error", cause: "500" }],
  ["refused", { outcome: "refused", cause: "access" }],
  ["abandoned", { outcome: "abandoned", cause: "" }],
] as const)(
  "a rare operation whose requests are all %s is an incident until it works again",
  (symptom, result) => {
    const health = new ServiceHealth(THRESHOLDS);
    for (let second = 0; second < 10; second++) callShop(health, second, result);
    const incident = health.incidents(10_000)[symptom];
    expect(incident).toMatchObject({
      operation: "Pay",
      isOfOperation: true,
      failures: 10,
      total: 10,
    });
    const peer = new ServiceHealth(THRESHOLDS);
    if (incident !== undefined) peer.adopt(symptom, incident, 10_000);
    expect(peer.incidents(11_000)[symptom]).toMatchObject({
      operation: "Pay",
      isOfOperation: true,
    });
    expect(peer.incidents(3 * MINUTE_MS)[symptom]).toBeUndefined();
    for (let second = 10; second < 17; second++)
      callShop(health, second, { outcome: "success", cause: "" });
    expect(health.incidents(17_000)[symptom]).toBeUndefined();
  },
);

test("a peer takes over every failing operation, with its share of the service's requests", () => {
  const mesh = new MeshHealth(THRESHOLDS);
  const failed = { outcome: "server_error", cause: "500", count: 1 } as const;
  const row = { endpoint: "a", latency: [], latencySumMs: 0 };
  for (let second = 0; second < 3_600; second++) {
    const requests: RequestCount[] = [
      { ...row, operation: "Browse", outcome: "success", cause: "", count: 99 },
      ...(second % 100 === 0 ? [{ ...row, ...failed, operation: "Export" }] : []),
      second < 3_590
        ? { ...row, operation: "Pay", outcome: "success", cause: "", count: 1 }
        : { ...row, ...failed, operation: "Pay" },
    ];
    mesh.record({ ...EMPTY_OUTBOUND, namespace: "a", service: "b", requests }, second * 1_000);
  }
  const peer = new MeshHealth(THRESHOLDS);
  peer.adopt(
    mesh.incidents(() => true, 3_600_000),
    3_600_000,
  );
  expect(peer.incidents(() => true, 3_600_000)).toMatchObject([
    { operation: "Pay", serviceShare: expect.closeTo(0.01, 4) },
    { operation: "Export", serviceShare: expect.closeTo(0.0001, 5) },
  ]);
});

test("a brief fault of a busy operation is no incident", () => {
  const health = new ServiceHealth(THRESHOLDS);
  for (let second = 0; second <= 120; second++) {
    const outcome = second < 120 ? "success" : "server_error";
    const row = {
      operation: "Pay",
      endpoint: "a",
      cause: "",
      count: 100,
      latency: [],
      latencySumMs: 0,
    };
    const requests = [{ ...row, outcome } as const];
    health.record({ ...EMPTY_OUTBOUND, namespace: "a", service: "b", requests }, second * 1_000);
  }
  expect(health.incidents(121_000).failed).toBeUndefined();
});

test("five refusals of a rare operation are enough", () => {
  const health = new ServiceHealth(THRESHOLDS);
  for (let i = 0; i < 5; i++) callShop(health, 10 * i, { outcome: "refused", cause: "access" });
  expect(health.incidents(45_000).refused).toMatchObject({ operation: "Pay" });
});
