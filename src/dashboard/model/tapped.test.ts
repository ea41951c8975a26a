import { expect, test } from "vitest";
import { aTappedRequest } from "../../../test/support/telemetry/tapped.ts";
import { appendTapBatch, EMPTY_TAP } from "./tapped.ts";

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

test("the tap view notes that requests may be missing after polling paused or an agent was unreachable", () => {
  expect(appendTapBatch(appendTapBatch(EMPTY_TAP, poll(), 0), poll(), 6_000).missedUntilMs).toBe(
    6_000,
  );
  const gaps = [{ agentId: "b", replicaId: "r", message: "agent b does not answer" }];
  const during = appendTapBatch(EMPTY_TAP, { ...poll(), gaps }, 0);
  expect(during.gaps).toEqual(["agent b does not answer"]);
  expect(appendTapBatch(during, poll(), 500)).toMatchObject({ gaps: [], missedUntilMs: 500 });
});
