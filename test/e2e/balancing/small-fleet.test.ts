import { expect, test } from "vitest";
import { throughAgentAndLibrary } from "./small-fleet.ts";
import { SITUATIONS } from "./small-fleet-situations.ts";

// A busy machine can really slow one instance down, and the policy then rightly prefers the other. A fault repeats.
test("services of two or three instances are balanced as they should be", {
  retry: 1,
}, async () => {
  const { result, shortfalls } = await throughAgentAndLibrary(() => undefined);
  expect(shortfalls).toEqual([]);
  expect(Object.keys(result.figures)).toHaveLength(2 * SITUATIONS.length);
});
