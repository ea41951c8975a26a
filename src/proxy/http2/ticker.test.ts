import { expect, test, vi } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { TICK_MS, Ticker, type Timeout } from "./ticker.ts";

const NEVER = Number.POSITIVE_INFINITY;

function aTimeout(overdue: () => void): Timeout {
  return { dueTick: NEVER, queueIndex: -1, overdue };
}

test("timeouts end once, never early and at most two ticks late, however they are moved and however often the ticker sleeps", () => {
  const random = seededRandom(7);
  const clock = new FakeClock();
  const ticker = new Ticker(clock);
  const dueAtMs = new Map<Timeout, number>();
  const lateMs: number[] = [];
  const timeouts = Array.from({ length: 50 }, () => {
    const timeout = aTimeout(() => {
      lateMs.push(clock.nowMs() - (dueAtMs.get(timeout) ?? NEVER));
      dueAtMs.delete(timeout);
    });
    return timeout;
  });
  for (let step = 0; step < 600; step++) {
    const timeout = timeouts[Math.floor(random() * timeouts.length)] ?? expect.unreachable();
    const delayMs = random() < 0.2 ? NEVER : Math.floor(random() ** 2 * 20_000);
    ticker.schedule(timeout, ticker.after(delayMs));
    if (delayMs === NEVER) dueAtMs.delete(timeout);
    else dueAtMs.set(timeout, clock.nowMs() + delayMs);
    clock.advance(Math.floor(random() ** 3 * 700));
  }
  clock.advance(30_000);
  expect(dueAtMs.size).toBe(0);
  expect(lateMs.length).toBeGreaterThan(150);
  expect(Math.min(...lateMs)).toBeGreaterThanOrEqual(0);
  expect(Math.max(...lateMs)).toBeLessThanOrEqual(2 * TICK_MS);
});

test("a deadline of an hour needs a few timers, and no timer runs without a deadline", () => {
  const clock = new FakeClock();
  const ticker = new Ticker(clock);
  const timers = vi.spyOn(clock, "after");
  const overdue = vi.fn();
  ticker.schedule(aTimeout(overdue), ticker.after(3_600_000));
  clock.advance(3_601_000);
  expect(overdue).toHaveBeenCalledOnce();
  expect(timers.mock.calls.length).toBeLessThan(30);
  timers.mockClear();
  clock.advance(7_200_000);
  expect(timers).not.toHaveBeenCalled();
});

test("a pause of the process does not use up a timeout", () => {
  const clock = new FakeClock();
  const ticker = new Ticker(clock);
  const overdue = vi.fn();
  ticker.schedule(aTimeout(overdue), ticker.after(1_000));
  clock.advance(100);
  clock.pause(60_000);
  ticker.after(0);
  clock.advance(300);
  expect(overdue).not.toHaveBeenCalled();
});
