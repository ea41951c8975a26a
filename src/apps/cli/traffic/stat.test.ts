import { beforeEach, expect, test } from "vitest";
import { FakeCli } from "../../../../test/support/cli/fake-cli.ts";
import type { ServiceTrafficSummary, TrafficDetail } from "../../../api/traffic.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
});

type Stats = NonNullable<ServiceTrafficSummary["traffic"]>;

function stats(perSecond: number, more: Partial<Stats> = {}): Stats {
  const latency = perSecond === 0 ? undefined : 4;
  const latencies = { p50Ms: latency, p95Ms: latency, p99Ms: latency };
  const none = { failedShare: 0, refusedShare: 0, retriesPerSecond: 0, ejectedBy: 0, retried: [] };
  return { perSecond, ...latencies, inFlight: 0.25, ...none, ...more };
}

function service(name: string, servingCount: number, traffic: Stats): TrafficDetail {
  const measured = { namespace: "default", service: name, servingCount, instanceCount: 2, traffic };
  return {
    service: {
      ...measured,
      externalEndpointCount: undefined,
      requests: undefined,
      connections: undefined,
    },
    instances: [],
    externalEndpoints: [],
    callers: [],
    operations: [],
  };
}

const ORDERS: TrafficDetail = {
  ...service("orders", 1, stats(30, { failedShare: 0.1, retriesPerSecond: 2 })),
  instances: [
    {
      id: "o-1",
      state: "unhealthy",
      traffic: stats(0, { ejectedBy: 2.1 }),
      requests: undefined,
      connections: undefined,
    },
    {
      id: "o-2",
      state: "healthy",
      traffic: stats(30),
      requests: undefined,
      connections: undefined,
    },
  ],
  callers: [
    { source: "", traffic: stats(10), requests: undefined, connections: undefined },
    { source: "default/web", traffic: stats(20), requests: undefined, connections: undefined },
  ],
};

test("`weir stat` lists failing services first, then the busiest", async () => {
  const others = [
    service("idle", 2, stats(0)),
    service("busy", 2, stats(99, { failedShare: 0.005 })),
  ];
  cli.api.measured = [...others, service("down", 0, stats(0)), ORDERS];
  expect(await cli.run("stat")).toBe(0);
  expect(cli.api.calls).toEqual(["traffic "]);
  expect(cli.out.trimEnd().split("\n")).toEqual([
    "SERVICE         INSTANCES  REQ/S  SUCCESS  P50  P95  P99  IN FLIGHT  RETRIES/S  ERRORS",
    "default/orders        1/2     30     90 %  4ms  4ms  4ms        0.3          2  -",
    "default/down          0/2      0        -    -    -    -        0.3          0  -",
    "default/busy          2/2     99   99.5 %  4ms  4ms  4ms        0.3          0  -",
    "default/idle          2/2      0        -    -    -    -        0.3          0  -",
  ]);
});

test("`weir stat SERVICE` breaks traffic down by instance and by caller", async () => {
  cli.api.measured = [ORDERS];
  expect(await cli.run("stat orders")).toBe(0);
  expect(cli.api.calls).toEqual(["traffic default/orders"]);
  const columns = "REQ/S  SUCCESS  P50  P95  P99  IN FLIGHT  RETRIES/S";
  expect(cli.out.trimEnd().split("\n")).toEqual([
    `SERVICE         INSTANCES  ${columns}  EJECTED BY  ERRORS`,
    "default/orders        1/2     30     90 %  4ms  4ms  4ms        0.3          2  -           -",
    "  o-2             healthy     30    100 %  4ms  4ms  4ms        0.3          -  -           -",
    "  o-1           unhealthy      0        -    -    -    -        0.3          -  2 agents    -",
    "",
    `CALLER       ${columns}  ERRORS`,
    "default/web     20    100 %  4ms  4ms  4ms        0.3          0  -",
    "others          10    100 %  4ms  4ms  4ms        0.3          0  -",
  ]);
});

test("`weir stat` shows statistics per request instead of per attempt when the server reports both", async () => {
  const none = { clientErrorShare: 0, serverErrorShare: 0, abandonedShare: 0, noResponseShare: 0 };
  const causes = [{ outcome: "refused", cause: "limit:all", share: 0.75 }] as const;
  const seen = { perSecond: 8, successShare: 0.25, refusedShare: 0.75, causes };
  const requests = { ...none, ...seen, p50Ms: 2, p95Ms: 2, p99Ms: 2 };
  const { service: measured, ...rest } = service("orders", 2, stats(2));
  const operations = [{ name: "GET /a/:id", requests }];
  cli.api.measured = [{ ...rest, service: { ...measured, requests }, operations }];
  await cli.run("stat orders");
  expect(cli.out.replaceAll(/ +/g, " ").trimEnd().split("\n").slice(1)).toEqual([
    "default/orders 2/2 8 25 % 2ms 2ms 2ms 0.3 0 - 75 % refused by limit:all",
    "",
    "OPERATION REQ/S SUCCESS P50 P95 P99 ERRORS",
    "GET /a/:id 8 25 % 2ms 2ms 2ms 75 % refused by limit:all",
  ]);
});

test("`weir stat` names the cause of failures that retries hide", async () => {
  const retried = [{ outcome: "server_error", cause: "INTERNAL", share: 0.2 }] as const;
  cli.api.measured = [service("orders", 2, stats(10, { retried }))];
  await cli.run("stat orders");
  expect(cli.out).toContain("20 % INTERNAL (retried)");
});

test("`weir stat -o json` prints all statistics", async () => {
  cli.api.measured = [ORDERS];
  await cli.run("stat -n default -o json");
  expect(cli.api.calls).toEqual(["traffic default"]);
  expect(JSON.parse(cli.out)).toEqual({
    apiVersion: "weir/v1",
    services: [
      {
        service: "default/orders",
        instanceCount: 2,
        servingCount: 1,
        requestsPerSecond: 30,
        successRate: 0.9,
        p50Ms: 4,
        p95Ms: 4,
        p99Ms: 4,
        inFlight: 0.25,
        retriesPerSecond: 2,
        requests: null,
      },
    ],
  });
});

test("`weir stat --watch` redraws the table in place until Ctrl-C", async () => {
  cli.terminalSize = { rows: 24, columns: 80 };
  cli.api.measured = [ORDERS];
  let seconds = 0;
  const exit = await cli.runToEnd("stat --watch", () => {
    if (++seconds === 4) cli.press("SIGINT");
  });
  expect(exit).toBe(130);
  expect(cli.out.split("\u001b[2A\r\u001b[J").length).toBeGreaterThan(1);
  expect(cli.api.isClosed).toBe(true);
});

test.each(["stat --watch", "stat --watch -o json"])(
  "`%s` is rejected, because --watch needs table output in a terminal",
  async (line) => {
    if (line.endsWith("json")) cli.terminalSize = { rows: 24, columns: 80 };
    expect(await cli.run(line)).toBe(2);
    expect(cli.said).toContain("--watch");
  },
);

test("`weir stat` succeeds with a hint on an empty mesh, but fails for an unknown service", async () => {
  expect(await cli.run("stat")).toBe(0);
  expect(cli.said).toContain("weir register");
  expect(await cli.run("stat orders")).toBe(3);
});
