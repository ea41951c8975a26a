import { expect, test } from "vitest";
import { runWithAgentAndLibrary } from "./small-fleet.ts";
import { SITUATIONS } from "./small-fleet-situations.ts";

test("services of two or three instances get the expected traffic shares in every situation", async () => {
  const { result, shortfalls } = await runWithAgentAndLibrary(() => undefined);
  expect(shortfalls).toEqual([]);
  expect(Object.keys(result.figures)).toHaveLength(2 * SITUATIONS.length);
});
