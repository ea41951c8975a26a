import { beforeEach, expect, test } from "vitest";
import { FakeCli } from "../../../../test/support/fake-cli.ts";
import type { TappedRequest, TappedRequests } from "../../../ports/tapped-requests.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
});

const WELL: TappedRequest = {
  atMs: 1_700_000_000_123,
  direction: "out",
  method: "GET",
  path: "/a",
  endpoint: "o-1",
  status: 200,
  durationMs: 1.23,
  attempts: 1,
  flags: "",
  isFailed: false,
};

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

/** Answers the looks in this order; Ctrl-C comes with the last one. @returns what was asked */
function answer(...pages: readonly TappedRequests[]): string[] {
  const asked: string[] = [];
  cli.agentAnswer = (path) => {
    asked.push(path);
    if (asked.length === pages.length) cli.press("SIGINT");
    return { status: 200, body: JSON.stringify(pages[asked.length - 1]) };
  };
  return asked;
}

const NOTHING: TappedRequests = { sequence: 7, leftOut: 0, requests: [] };

test("prints each request as it passes, until Ctrl-C", async () => {
  const page = { sequence: 12, leftOut: 3, requests: [WELL, FAILED] };
  const asked = answer(NOTHING, page, { ...NOTHING, sequence: 12 });
  expect(await cli.runToEnd("tap shop/orders")).toBe(130);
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

test("programs get an object a line, and may ask for failed requests only", async () => {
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

test("an agent that does not know the service ends it with 3", async () => {
  cli.agentAnswer = () => ({ status: 404, body: "this agent knows no service default/x" });
  expect(await cli.runToEnd("tap x")).toBe(3);
  expect(cli.said).toContain("knows no service");
});
