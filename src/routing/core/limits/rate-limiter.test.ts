import { expect, test } from "vitest";
import { agentRateShare } from "./division.ts";
import { RateLimiter } from "./rate-limiter.ts";

test.each([[[0.1, 0.2, 0.3]], [[1, 1, 0.05]], [[0.5]]])(
  "the shares for the demands %j add up to 1",
  (demands) => {
    const sum = (all: number[]) => all.reduce((a, b) => a + b);
    const shares = demands.map((own) =>
      agentRateShare(own, { total: sum(demands), agentCount: demands.length }),
    );
    expect(sum(shares)).toBeCloseTo(1);
    expect(shares.every((share, i) => share >= (demands[i] ?? 0))).toBe(sum(demands) <= 1);
  },
);

test("an agent admits only its assigned share of a shared rate limit", () => {
  const limiter = new RateLimiter({ name: "a", perSecond: 100, shared: true });
  const allowance = limiter.allowanceOf("a secret ".repeat(10));
  allowance.count = 40;
  limiter.allowanceOf("quieter").count = 1;
  const demands = limiter.takeDemand(500, 1);
  expect(demands).toEqual([{ key: expect.stringMatching(/^[0-9a-z]{1,16}$/), perSecond: 80 }]);
  for (const share of [0.1, 0, Number.NaN, 2]) limiter.setShare(demands[0]?.key ?? "", share);
  let allowed = 0;
  for (let nowMs = 0; nowMs <= 10_000; nowMs += 10) {
    if (limiter.waitMs(allowance, nowMs) > 0) continue;
    limiter.take(allowance, nowMs);
    allowed++;
  }
  expect(allowed).toBeOneOf([109, 110]);
  for (let i = 0; i < 20; i++) limiter.takeDemand(1_000, 1);
  expect([allowance.share, limiter.takeDemand(1_000, 1)]).toEqual([1, []]);
});
