import { expect, test } from "vitest";
import { runWithAgentAndLibrary } from "./small-fleet.ts";
import { SITUATIONS } from "./small-fleet-situations.ts";

test("traffic to a service of two or three instances is split as expected in each balancing scenario", async () => {
  const { result, shortfalls } = await runWithAgentAndLibrary(() => undefined);
  expect(shortfalls).toEqual([]);
  expect(Object.keys(result.figures)).toHaveLength(2 * SITUATIONS.length);
});
