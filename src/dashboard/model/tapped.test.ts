import { expect, test } from "vitest";
import { aTappedRequest } from "../../../test/support/telemetry/tapped.ts";
import { NO_REQUESTS, withBatch } from "./tapped.ts";

const poll = (...paths: string[]) => ({
  requests: paths.map((path) => aTappedRequest({ path })),
  ...{ leftOut: 2, agentIds: ["a"], gaps: [] },
});

test("the newest requests come first, and 200 are kept", () => {
  const two = withBatch(withBatch(NO_REQUESTS, poll("/1", "/2"), 0), poll("/3"), 500);
  expect(two.rows.map(({ number, path }) => `${number}${path}`)).toEqual(["3/3", "2/2", "1/1"]);
  expect(two).toMatchObject({ leftOut: 4, missedUntilMs: undefined });
  expect(withBatch(two, poll(...Array(199).fill("/")), 1_000).rows.at(-1)?.path).toBe("/3");
});

test("a time without looks, or with a gap, is remembered", () => {
  expect(withBatch(withBatch(NO_REQUESTS, poll(), 0), poll(), 6_000).missedUntilMs).toBe(6_000);
  const gaps = [{ agentId: "b", replicaId: "r", message: "agent b does not answer" }];
  const during = withBatch(NO_REQUESTS, { ...poll(), gaps }, 0);
  expect(during.gaps).toEqual(["agent b does not answer"]);
  expect(withBatch(during, poll(), 500)).toMatchObject({ gaps: [], missedUntilMs: 500 });
});
