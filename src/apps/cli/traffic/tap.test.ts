import { beforeEach, expect, test } from "vitest";
import { FakeCli } from "../../../../test/support/cli/fake-cli.ts";
import type { FakeControlPlaneApi } from "../../../../test/support/cli/fake-control-plane-api.ts";
import { aTappedRequest } from "../../../../test/support/telemetry/tapped.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { NOTHING_TAPPED, type TapBatch } from "../../../telemetry/core/tap/tap.ts";
import type { AgentTapPage, TappedRequest } from "../../../telemetry/core/tap/tapped-requests.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
});

const WELL = aTappedRequest();

const FAILED: TappedRequest = {
  ...WELL,
  direction: "in",
  path: "/b\u001b[2J",
  endpoint: "",
  status: 0,
  durationMs: 1_500,
  attempts: 2,
  flags: "DC,RX",
  isFailed: true,
};

/** Responds to agent polls in order, and sends Ctrl-C with the last response. @returns the requested paths */
function answer(...pages: readonly AgentTapPage[]): string[] {
  const asked: string[] = [];
  cli.agentAnswer = (path) => {
    asked.push(path);
    if (asked.length === pages.length) cli.press("SIGINT");
    return { status: 200, body: JSON.stringify(pages[asked.length - 1]) };
  };
  return asked;
}

const NOTHING: AgentTapPage = { sequence: 7, leftOut: 0, requests: [] };

test("`weir tap` prints each request until Ctrl-C", async () => {
  const page = { sequence: 12, leftOut: 3, requests: [WELL, FAILED] };
  const asked = answer(NOTHING, page, { ...NOTHING, sequence: 12 });
  expect(await cli.runToEnd("tap shop/orders --agent 127.0.0.1:15000")).toBe(130);
  expect(asked).toEqual([
    "/tap?service=shop%2Forders",
    "/tap?service=shop%2Forders&after=7",
    "/tap?service=shop%2Forders&after=12",
  ]);
  expect(cli.out.split("\n")).toEqual([
    "2023-11-14T22:13:20.123Z out GET /a o-1 200 1.2ms",
    "2023-11-14T22:13:20.123Z in  GET /b?[2J - - 1.5s (DC,RX, 2 attempts)",
    "",
  ]);
  expect(cli.said).toContain("3 more requests came too fast");
});

test("`weir tap --failed -o json` requests only failures, and prints one object per line", async () => {
  const asked = answer(NOTHING, { sequence: 8, leftOut: 0, requests: [FAILED] });
  await cli.runToEnd("tap orders --failed -o json --agent 10.0.0.1:15000");
  expect(asked[1]).toBe("/tap?service=default%2Forders&failed=&after=7");
  expect(cli.connected).toEqual(["10.0.0.1:15000", "10.0.0.1:15000"]);
  const { atMs, ...about } = FAILED;
  const time = new Date(atMs).toISOString();
  expect(
    cli.out
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line)),
  ).toEqual([{ apiVersion: "weir/v1", time, ...about }]);
});

test("`weir tap` exits with 3 if the agent does not know the service", async () => {
  cli.agentAnswer = () => ({ status: 404, body: "this agent knows no service default/x" });
  expect(await cli.runToEnd("tap x --agent 127.0.0.1:15000")).toBe(3);
  expect(cli.said).toContain("knows no service");
});

/** Responds to control plane polls in order, and sends Ctrl-C with the last response. @returns the queries */
function answerPolls(
  api: FakeControlPlaneApi,
  ...batches: (Partial<TapBatch> | MeshError)[]
): object[] {
  const asked: object[] = [];
  api.taps = {
    async tap(query) {
      const batch = batches[asked.push(query) - 1];
      if (asked.length === batches.length) cli.press("SIGINT");
      if (batch instanceof MeshError) throw batch;
      return { ...NOTHING_TAPPED, agentIds: ["a"], gaps: [], ...batch };
    },
  };
  return asked;
}

const SEEN = { requests: [{ ...WELL, agent: "a" }] };
const LINE = "2023-11-14T22:13:20.123Z out GET /a o-1 200 1.2ms via";

test("`weir tap` names the agent of each request when it polls the control plane", async () => {
  const gaps = [{ agentId: "b", replicaId: "r", message: "agent b\u001b[2J does not answer" }];
  const all = { agentIds: ["b", "a"] };
  const asked = answerPolls(cli.api, all, { ...SEEN, gaps }, { gaps }, all, {});
  expect(await cli.runToEnd("tap orders --failed")).toBe(130);
  const query = { tapId: "process-1", namespace: "default", service: "orders", agentId: "" };
  expect(asked).toEqual(Array(5).fill({ ...query, onlyFailed: true, counts: false }));
  expect(cli.out).toBe(`${LINE} a\n`);
  expect(cli.said.trimEnd().split("\n")).toEqual([
    "requests to default/orders that pass 2 agents (a, b):",
    "agent b?[2J does not answer",
    "now tapping the agent b",
    "no longer tapping the agent b",
  ]);
});

test("`weir tap` keeps polling through a control plane outage, but exits on a permission error", async () => {
  const away = new MeshError("UNREACHABLE", "it is away");
  const denied = new MeshError("PERMISSION_DENIED", "you lack the right tap");
  answerPolls(cli.api, {}, away, away, SEEN, denied, {});
  expect(await cli.runToEnd("tap orders")).toBe(5);
  expect(cli.out).toBe(`${LINE} a\n`);
  expect(cli.said.match(/nothing can be seen, trying again: it is away/g)).toHaveLength(1);
});

test("`weir tap` warns that requests may be missing after a long pause between polls", async () => {
  answerPolls(cli.api, {}, {});
  await cli.runToEnd("tap orders", () => cli.clock.advance(60_000));
  expect(cli.said).toMatch(/requests of the last \S+.* may be missing/);
});

test("if the control plane cannot tap, `weir tap` polls local agents without sending the token", async () => {
  cli.probe.agents = ["127.0.0.1:40000"];
  cli.env["WEIR_TOKEN"] = "secret";
  answer(NOTHING, { ...NOTHING, requests: [WELL] });
  expect(await cli.runToEnd("tap orders")).toBe(130);
  expect(cli.out).toBe(`${LINE} 127.0.0.1:40000\n`);
  expect(cli.said).toContain("only the agents of this machine are shown: no tap is set up");
  expect(cli.access.token).toBeUndefined();
});

test.each([
  ["tap orders", 1, "no tap is set up"],
  ["tap shop/", 2, "name a service"],
  ["tap orders --agent a:1 --agent-id a", 2, "cannot be used with"],
])("the invalid command `%s` exits with %i", async (line, exit, text) => {
  expect(await cli.runToEnd(line)).toBe(exit);
  expect(cli.said).toContain(text);
});

test("`weir tap` exits with 3 for an unknown --agent-id", async () => {
  answerPolls(cli.api, { agentIds: [] }, {});
  expect(await cli.runToEnd("tap orders --agent-id x")).toBe(3);
  expect(cli.said).toContain("no agent with the id x calls or serves default/orders");
});

test.each([
  [{ outcome: "success" }, "1.2ms\n"],
  [{ outcome: "server_error", grpcCode: "INTERNAL" }, "1.2ms (INTERNAL, server error)\n"],
  [{ outcome: "refused", refusedBy: "limit:carts" }, "1.2ms (refused by limit:carts)\n"],
])(
  "`weir tap` ends a request's line with the latency and any failure, for the outcome %o",
  async (details, end) => {
    answer(NOTHING, { ...NOTHING, requests: [{ ...WELL, ...details }] });
    await cli.runToEnd("tap orders --agent 127.0.0.1:15000");
    expect(cli.out.slice(-end.length)).toBe(end);
  },
);
