import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ALWAYS_MAX_DELAY, Backoff } from "./backoff.ts";

function waitAfter(failures: number, ...parts: ConstructorParameters<typeof Backoff>) {
  const backoff = new Backoff(...parts);
  for (let i = 0; i < failures; i++) backoff.nextMs();
  return backoff.nextMs();
}

test.each([
  { attempt: 0, boundMs: 200 },
  { attempt: 1, boundMs: 400 },
  { attempt: 5, boundMs: 6_400 },
  { attempt: 6, boundMs: 10_000 },
  { attempt: 5_000, boundMs: 10_000 },
])("the backoff before attempt $attempt is at most $boundMs ms", ({ attempt, boundMs }) => {
  expect(waitAfter(attempt, () => 0)).toBe(0);
  expect(waitAfter(attempt, () => 0.5)).toBe(boundMs / 2);
});

test("the backoff delay is never negative, infinite or above the cap", async () => {
  await fc.assert(
    fc.property(fc.nat(10_000), fc.double({ min: 0, max: 0.999, noNaN: true }), (attempt, draw) => {
      const waitMs = waitAfter(attempt, () => draw, { baseMs: 50, capMs: 2_000 });
      expect(waitMs >= 0 && waitMs <= 2_000).toBe(true);
    }),
  );
});

test("resetting a backoff returns to its first delay", () => {
  const backoff = new Backoff(ALWAYS_MAX_DELAY, { minMs: 10, baseMs: 100, capMs: 1_000 });
  expect([backoff.nextMs(), backoff.nextMs(), backoff.failures]).toEqual([110, 210, 2]);
  backoff.reset();
  expect(backoff.nextMs()).toBe(110);
});
