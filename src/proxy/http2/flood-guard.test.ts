import { expect, test } from "vitest";
import { FloodGuard, RESET_FLOOD_COST } from "./flood-guard.ts";

/** @returns how often `spend` succeeded. */
function spendAll(guard: FloodGuard, cost?: number): number {
  let count = 0;
  while (guard.spend(cost)) count++;
  return count;
}

test("the flood guard allows a limited burst of useless frames", () => {
  expect(spendAll(new FloodGuard())).toBe(10_000);
  expect(spendAll(new FloodGuard(), RESET_FLOOD_COST)).toBe(333);
});

test("the frame flood limit recovers over time and with each finished request, up to its maximum", () => {
  const guard = new FloodGuard();
  guard.secondPassed();
  guard.earn();
  expect(spendAll(guard)).toBe(10_000);
  // The rejected `spend` also used one unit, so 999 remain after the refill.
  guard.secondPassed();
  expect(spendAll(guard)).toBe(999);
  for (let count = 0; count < 100; count++) guard.earn();
  expect(spendAll(guard)).toBe(1_999);
});

test("the flood guard tolerates the pings that a busy client sends with each request", () => {
  const guard = new FloodGuard();
  for (let count = 0; count < 100_000; count++) {
    for (let ping = 0; ping < 10; ping++) guard.spend();
    guard.earn();
  }
  expect(spendAll(guard)).toBeGreaterThan(9_000);
});
