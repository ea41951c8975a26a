import { expect, test } from "vitest";
import { aTappedRequest } from "../../../test/support/tapped.ts";
import { NO_REQUESTS, withLook } from "./tapped.js";

const look = (...paths: string[]) => ({
  requests: paths.map((path) => aTappedRequest({ path })),
  ...{ leftOut: 2, agentIds: ["a"], gaps: [] },
});

test("the newest requests come first, and 200 are kept", () => {
  const two = withLook(withLook(NO_REQUESTS, look("/1", "/2"), 0), look("/3"), 500);
  expect(two.rows.map(({ number, path }) => `${number}${path}`)).toEqual(["3/3", "2/2", "1/1"]);
  expect(two).toMatchObject({ leftOut: 4, missedUntilMs: undefined });
  expect(withLook(two, look(...Array(199).fill("/")), 1_000).rows.at(-1)?.path).toBe("/3");
});

test("a time without looks, or with a gap, is remembered", () => {
  expect(withLook(withLook(NO_REQUESTS, look(), 0), look(), 6_000).missedUntilMs).toBe(6_000);
  const gaps = [{ agentId: "b", replicaId: "r", message: "agent b does not answer" }];
  const during = withLook(NO_REQUESTS, { ...look(), gaps }, 0);
  expect(during.gaps).toEqual(["agent b does not answer"]);
  expect(withLook(during, look(), 500)).toMatchObject({ gaps: [], missedUntilMs: 500 });
});
