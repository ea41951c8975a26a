import { expect, test } from "vitest";
import { DEFAULT_WINDOW } from "./frames.ts";
import { Http2LinkStats, ReceiveWindow } from "./receive-window.ts";
import { MAX_CLIENT_BUDGET, MAX_STREAM_WINDOW, WindowBudget } from "./window-budget.ts";

const MB = 1_000_000;

class FakeLink extends Http2LinkStats {
  timeMs = 0;
  override roundTripMs = 20;

  override nowMs() {
    return this.timeMs;
  }
}

/** Simulates a peer that sends as much as its window and the link allow, once per round trip. */
function transfer(link: FakeLink, budget: WindowBudget, bytes: number, bytesPerTrip = 100 * MB) {
  const window = new ReceiveWindow(link, budget);
  let allowed = DEFAULT_WINDOW + window.open();
  let roundTrips = 0;
  for (let left = bytes; left > 0; roundTrips++) {
    let burst = Math.min(left, allowed, bytesPerTrip);
    left -= burst;
    allowed -= burst;
    link.timeMs += link.roundTripMs;
    for (; burst > 0; burst -= 16_384) {
      expect(window.take(Math.min(burst, 16_384))).toBe(true);
      allowed += window.credit(Math.min(burst, 16_384));
    }
  }
  return { window, roundTrips };
}

test("on one connection, the first large response takes several round trips, and later responses take one", () => {
  const link = new FakeLink();
  const budget = new WindowBudget(MAX_CLIENT_BUDGET);
  const counts = Array.from({ length: 4 }, () => {
    const { window, roundTrips } = transfer(link, budget, 4 * MB);
    window.close();
    return roundTrips;
  });
  expect(counts).toEqual([7, 1, 1, 1]);
  expect(budget.usedBytes).toBe(0);
});

test.each([
  { bytesPerTrip: 5_000, least: DEFAULT_WINDOW, most: DEFAULT_WINDOW },
  { bytesPerTrip: 250_000, least: 500_000, most: 2.1 * MB },
  { bytesPerTrip: 50 * MB, least: MAX_STREAM_WINDOW / 2, most: MAX_STREAM_WINDOW },
])("the receive window adapts to a link of $bytesPerTrip bytes per round trip", (link) => {
  const bytes = Math.min(100 * MB, link.bytesPerTrip * 100);
  const budget = new WindowBudget(MAX_CLIENT_BUDGET);
  const { window } = transfer(new FakeLink(), budget, bytes, link.bytesPerTrip);
  expect(window.size).toBeGreaterThanOrEqual(link.least);
  expect(window.size).toBeLessThanOrEqual(link.most);
});

test("the window of a stream that becomes slow shrinks to the default", () => {
  const link = new FakeLink();
  const budget = new WindowBudget(MAX_CLIENT_BUDGET);
  link.initialWindow = 2 * MB;
  const { window } = transfer(link, budget, 3 * MB, 1_000);
  expect(window.size).toBe(DEFAULT_WINDOW);
  expect(budget.usedBytes).toBe(0);
});

test("after several small responses, HTTP/2 streams start with the default window again", () => {
  const link = new FakeLink();
  const budget = new WindowBudget(MAX_CLIENT_BUDGET);
  link.initialWindow = 4 * MB;
  for (let count = 0; count < 32; count++) transfer(link, budget, 1_000).window.close();
  expect(new ReceiveWindow(link, budget).open()).toBe(0);
});

test("HTTP/2 receive windows stay within the memory budgets of their client and of the agent", () => {
  const link = new FakeLink();
  link.initialWindow = MAX_STREAM_WINDOW;
  const agent = new WindowBudget(25 * MB);
  const granted = Array.from({ length: 4 }, () => {
    const client = new WindowBudget(10 * MB, agent);
    let sum = 0;
    for (let count = 0; count < 100; count++) sum += new ReceiveWindow(link, client).open();
    return Math.round(sum / MB);
  });
  expect(granted).toEqual([10, 10, 5, 0]);
  expect(agent.usedBytes).toBeLessThanOrEqual(25 * MB);
  // A stream still makes progress when the budget is exhausted.
  expect(transfer(link, agent, MB).roundTrips).toBeLessThan(35);
});
