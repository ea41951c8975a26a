import { expect, test } from "vitest";
import { NO_CONNECTIONS } from "./connection-counts.ts";
import { RecentConnectionStats } from "./recent-connections.ts";

test("a late traffic report does not distort the number of open connections", () => {
  const recent = new RecentConnectionStats(1_000, false);
  for (const second of [1, 2, 3, 5, 5])
    recent.add({ ...NO_CONNECTIONS, open: 3, sentBytes: 100 }, second * 1_000);
  expect(recent.stats(5_000)).toMatchObject({ open: 3, sentBytesPerSecond: 100 });
  expect(recent.stats(9_000)?.open).toBe(0);
  expect(recent.stats(20_000)).toBeUndefined();
});

test("connections that an instance dropped or reset are reported as broken for 30 s", () => {
  const recent = new RecentConnectionStats(0, true);
  const closed = { ...NO_CONNECTIONS.closed, dropped: 4, reset: 2, unanswered: 3, mesh: 1 };
  recent.add({ ...NO_CONNECTIONS, closed }, 0);
  expect(recent.broken(30_000)).toEqual({ count: 6, total: 10 });
  expect(recent.broken(30_001)).toBeUndefined();
});
