import { beforeEach, expect, test } from "vitest";
import { FakeCli } from "../../../../test/support/cli/fake-cli.ts";
import { aServiceCounters } from "../../../../test/support/telemetry/tapped.ts";
import { NOTHING_TAPPED } from "../../../telemetry/core/tap/tap.ts";
import type { TrafficCounters } from "../../../telemetry/core/tap/traffic-counters.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
});

/** Counters for ten requests per second to `o-1`, and five to `o-2`. */
function countersAt(second: number): TrafficCounters {
  const counts = (each: number) => ({
    inFlight: 1,
    begun: each * second,
    succeeded: each * second,
    failed: 0,
    latencyCounts: [each * second],
    latencyLowerCounts: [],
  });
  const endpoint = (id: string, each: number) => ({
    id,
    registrationId: "1",
    weight: 100,
    ejected: "",
    ...counts(each),
  });
  const endpoints = [endpoint("o-2", 5), endpoint("o-1", 10)];
  const service = { service: "default/orders", ejections: 2, ...counts(15), endpoints };
  return { atMs: second * 1_000, latencyBoundsMs: [1], services: [service] };
}

function answerEachSecond(): string[] {
  const asked: string[] = [];
  cli.agentAnswer = (path) => {
    asked.push(path);
    return { status: 200, body: JSON.stringify(countersAt(asked.length)) };
  };
  return asked;
}

const TABLE = [
  "SERVICE         REQ/S  SUCCESS  P50  P95  P99  IN FLIGHT  WEIGHT  EJECTED",
  "default/orders     15    100 %  1ms  1ms  1ms          1       -  2 since the agent's start",
  "  o-1              10    100 %  1ms  1ms  1ms          1     100  -",
  "  o-2               5    100 %  1ms  1ms  1ms          1     100  -",
];

test("without a terminal, `weir top` measures for one second and prints one table", async () => {
  const asked = answerEachSecond();
  expect(await cli.runToEnd("top orders --agent 127.0.0.1:15000")).toBe(0);
  expect(cli.out.trimEnd().split("\n")).toEqual(TABLE);
  expect(asked).toEqual(Array(2).fill("/traffic?service=default%2Forders"));
  expect(cli.connected).toEqual(["127.0.0.1:15000", "127.0.0.1:15000"]);
});

test.each(["top --once", "top -o json"])(
  "`%s` prints once and exits, even in a terminal",
  async (line) => {
    cli.terminalSize = { rows: 24, columns: 80 };
    answerEachSecond();
    expect(await cli.runToEnd(`${line} --agent 127.0.0.1:15000`)).toBe(0);
    expect(cli.out).toContain("default/orders");
    expect(cli.out).not.toContain("\u001b");
  },
);

test("in a terminal, `weir top` redraws its table in place until Ctrl-C", async () => {
  cli.terminalSize = { rows: 4, columns: 40 };
  answerEachSecond();
  let seconds = 0;
  const exit = await cli.runToEnd("top --agent 127.0.0.1:15000", () => {
    if (++seconds === 4) cli.press("SIGINT");
  });
  expect(exit).toBe(130);
  const [first = "", ...others] = cli.out.split("\u001b[3A\r\u001b[J");
  expect(others.length).toBeGreaterThan(0);
  expect(first.split("\n")).toEqual([...TABLE.slice(0, 3).map((line) => line.slice(0, 40)), ""]);
});

test("`weir top` prints a note if the agent knows no services yet", async () => {
  const services: [] = [];
  let atMs = 0;
  cli.agentAnswer = () => {
    atMs += 1_000;
    return { status: 200, body: JSON.stringify({ ...countersAt(0), atMs, services }) };
  };
  expect(await cli.runToEnd("top --agent 127.0.0.1:15000")).toBe(0);
  expect(cli.said).toContain("knows no service yet");
});

test("`weir top` exits with 3 if the agent does not know the service", async () => {
  cli.agentAnswer = () => ({ status: 404, body: "this agent knows no service default/x" });
  expect(await cli.run("top x --agent 127.0.0.1:15000")).toBe(3);
});

test("`weir top` shows the total traffic of all agents when it polls the control plane", async () => {
  const gaps = [{ agentId: "c", replicaId: "r", message: "agent c does not answer" }];
  const services = [aServiceCounters({ "o-1": 10, "o-2": 5 })];
  const asked: object[] = [];
  cli.api.taps = {
    async tap(query) {
      asked.push(query);
      return { ...NOTHING_TAPPED, services, agentIds: ["a", "b"], gaps };
    },
  };
  expect(await cli.runToEnd("top -o json")).toBe(0);
  expect(asked).toMatchObject([{ namespace: "", service: "", counts: true }]);
  expect(JSON.parse(cli.out)).toMatchObject({
    services: [
      { requestsPerSecond: 15, successRate: 1, endpoints: [{ id: "o-1" }, { id: "o-2" }] },
    ],
    agentIds: ["a", "b"],
    gaps,
  });
  expect(cli.said).toBe("agent c does not answer\n");
});

test("if the control plane cannot tap, `weir top` uses the agent at the default port", async () => {
  cli.probe.ports.set("127.0.0.1:15000", "http1");
  answerEachSecond();
  expect(await cli.runToEnd("top orders")).toBe(0);
  expect(cli.out.trimEnd().split("\n")).toEqual(TABLE);
  expect(cli.said).toContain("only the agents of this machine are shown");
});

test.each([
  ["default", 1],
  ["shop", 0],
])("`weir top --agent` shows only the services of the namespace %s", async (namespace, count) => {
  answerEachSecond();
  await cli.runToEnd(`top --agent 127.0.0.1:15000 -n ${namespace} -o json`);
  expect(JSON.parse(cli.out).services).toHaveLength(count);
});

test("`weir top --agent` lists the outside hosts as plain text, the busiest first", async () => {
  const outsideHosts = [
    { host: "a\u001b[2J:80", forwarded: 0, refused: 1 },
    { host: "b.example:443", forwarded: 7, refused: 0 },
  ];
  let second = 0;
  cli.agentAnswer = () => ({
    status: 200,
    body: JSON.stringify({ ...countersAt(++second), outsideHosts }),
  });
  expect(await cli.runToEnd("top --agent 127.0.0.1:15000")).toBe(0);
  expect(cli.out).toMatch(/\n\nOUTSIDE HOST .*\nb\.example:443 +7 +0\na\?\[2J:80 +0 +1\n$/);
});
