import { expect, test } from "vitest";
import { StreakCounter } from "./streak.ts";

/** Reports two requests in each second, of which the given numbers are bad. */
function streakOf(...badPerSecond: number[]) {
  const counter = new StreakCounter();
  for (const [second, bad] of badPerSecond.entries()) counter.add(bad, 2, second * 1_000);
  return counter.read(badPerSecond.length * 1_000);
}

test("an earlier scattered failure does not dilute or backdate an outage", () => {
  const streak = streakOf(1, 0, 0, 0, ...Array(15).fill(2));
  expect(streak).toMatchObject({ bad: 30, total: 30, sinceFirstMs: 15_000 });
});

test("a short burst belongs to the fault that preceded it", () => {
  const streak = streakOf(1, 0, 0, 0, ...Array(6).fill(2));
  expect(streak).toMatchObject({ bad: 13, total: 20, sinceFirstMs: 10_000 });
});
