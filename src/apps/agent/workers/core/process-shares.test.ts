import { expect, test } from "vitest";
import { serviceKey } from "../../../../shared/core/names.ts";
import { divideRateLimits, rateLimitKey, sumDemands } from "./process-shares.ts";

const NAME = { service: serviceKey("default", "orders"), limit: "all", key: "" };

test.each([
  ["one busy process has the agent's whole rate", [500], undefined, [1]],
  ["above the rate, by demand", [300, 100], undefined, [0.75, 0.25]],
  ["below it, each has its demand and half of the rest", [60, 20], undefined, [0.7, 0.3]],
  ["of a shared rate, only the agent's part", [300, 100], 0.4, [0.3, 0.1]],
])("a rate limit is divided among an agent's processes: %s", (_, perSeconds, part, expected) => {
  const all = perSeconds.map((perSecond) => [{ ...NAME, perSecond, rate: 100, isShared: true }]);
  const parts = new Map(part === undefined ? [] : [[rateLimitKey(NAME), part]]);
  const shares = all.map((own) => divideRateLimits(own, sumDemands(all), parts)[0]?.share);
  expect(shares).toEqual(expected.map((share) => expect.closeTo(share)));
});
