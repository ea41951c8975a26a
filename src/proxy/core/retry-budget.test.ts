import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { RetryBudget } from "./retry-budget.ts";

function withdrawAll(budget: RetryBudget, nowMs: number): number {
  let count = 0;
  while (count < 100_000 && budget.tryWithdraw(nowMs)) count += 1;
  return count;
}

describe("retry budget", () => {
  test("without any requests, the default retry budget allows 100 retries", () => {
    expect(withdrawAll(new RetryBudget(), 0)).toBe(100);
  });

  test("every five requests add one retry to the budget", () => {
    const budget = new RetryBudget({ percent: 20, minPerSecond: 0, ttlMs: 10_000 });
    for (let i = 0; i < 4; i++) budget.deposit(0);
    expect(budget.tryWithdraw(0)).toBe(false);
    budget.deposit(0);
    expect(budget.tryWithdraw(0)).toBe(true);
    expect(budget.tryWithdraw(0)).toBe(false);
  });

  test("the retry budget forgets requests and retries older than its window", () => {
    const budget = new RetryBudget({ percent: 20, minPerSecond: 1, ttlMs: 10_000 });
    for (let i = 0; i < 1_000; i++) budget.deposit(500);
    expect(withdrawAll(budget, 9_000)).toBe(210);
    expect(budget.tryWithdraw(9_999)).toBe(false);
    expect(withdrawAll(budget, 30_000)).toBe(10);
  });

  test("a retry budget of 0 percent with no minimum allows no retries", () => {
    const budget = new RetryBudget({ percent: 0, minPerSecond: 0, ttlMs: 10_000 });
    for (let i = 0; i < 1_000; i++) budget.deposit(i);
    expect(budget.tryWithdraw(1_000)).toBe(false);
  });

  test("the retry budget refills after the clock jumps far ahead", () => {
    const budget = new RetryBudget({ percent: 20, minPerSecond: 10, ttlMs: 10_000 });
    budget.deposit(5e9);
    expect(withdrawAll(budget, 5e9)).toBe(100);
    expect(withdrawAll(budget, 9e9)).toBe(100);
  });

  test("retries never exceed 20 % of the requests plus the minimum per second", async () => {
    const steps = fc.array(fc.record({ afterMs: fc.nat(3_000), requests: fc.nat(50) }), {
      maxLength: 40,
    });
    await fc.assert(
      fc.property(steps, (script) => {
        const budget = new RetryBudget({ percent: 20, minPerSecond: 1, ttlMs: 10_000 });
        let nowMs = 0;
        let requests = 0;
        let retries = 0;
        for (const step of script) {
          nowMs += step.afterMs;
          requests += step.requests;
          for (let i = 0; i < step.requests; i++) budget.deposit(nowMs);
          retries += withdrawAll(budget, nowMs);
          // The window slides in one-second steps, so a retry may expire up to one second early.
          const windows = 1 + nowMs / 9_000;
          expect(retries).toBeLessThanOrEqual(requests / 5 + 10 * windows);
        }
      }),
    );
  });
});
