import { expect, test } from "vitest";
import { aTappedRequest } from "../../../test/support/telemetry/tapped.ts";
import { appendTapBatch, EMPTY_TAP, filteredRows, withFilterChanged } from "./tapped.ts";

const poll = (...paths: string[]) => ({
  requests: paths.map((path) => aTappedRequest({ path })),
  leftOut: 2,
  agentIds: ["a"],
  gaps: [],
});

test("a tap keeps the latest 200 requests, newest first", () => {
  const two = appendTapBatch(appendTapBatch(EMPTY_TAP, poll("/1", "/2"), 0), poll("/3"), 500);
  expect(two.rows.map(({ number, path }) => `${number}${path}`)).toEqual(["3/3", "2/2", "1/1"]);
  expect(two).toMatchObject({ leftOut: 4, missedUntilMs: undefined });
  expect(appendTapBatch(two, poll(...Array(199).fill("/")), 1_000).rows.at(-1)?.path).toBe("/3");
});

test("a filter finds a failure and an agent that later polls have displaced", () => {
  const failure = aTappedRequest({ path: "/bad", isFailed: true, agent: "b" });
  const first = appendTapBatch(EMPTY_TAP, { ...poll(), requests: [failure], agentIds: ["b"] }, 0);
  const later = appendTapBatch(first, poll(...Array(300).fill("/")), 500);
  const [all, failed] = [
    { onlyFailed: false, agent: "" },
    { onlyFailed: true, agent: "" },
  ];
  expect(filteredRows(later, all)).toHaveLength(200);
  expect(filteredRows(later, failed).map(({ path }) => path)).toEqual(["/bad"]);
  expect(later.knownAgentIds).toEqual(["b", "a"]);
  expect(withFilterChanged(later, all, failed, 600).missedUntilMs).toBeUndefined();
  expect(withFilterChanged(later, failed, all, 600).missedUntilMs).toBe(600);
});

test("the tap view notes that requests may be missing after polling paused or an agent was unreachable", () => {
  expect(appendTapBatch(appendTapBatch(EMPTY_TAP, poll(), 0), poll(), 6_000).missedUntilMs).toBe(
    6_000,
  );
  const gaps = [{ agentId: "b", replicaId: "r", message: "agent b does not answer" }];
  const during = appendTapBatch(EMPTY_TAP, { ...poll(), gaps }, 0);
  expect(during.gaps).toEqual(["agent b does not answer"]);
  expect(appendTapBatch(during, poll(), 500)).toMatchObject({ gaps: [], missedUntilMs: 500 });
});
