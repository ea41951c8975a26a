import { expect, test } from "vitest";
import { NO_CONNECTIONS } from "./connection-counts.ts";
import { RecentConnectionStats } from "./recent-connections.ts";

test("a late traffic report does not distort the number of open connections", () => {
  const recent = new RecentConnectionStats(1_000);
  for (const second of [1, 2, 3, 5, 5])
    recent.add({ ...NO_CONNECTIONS, open: 3, sentBytes: 100 }, second * 1_000);
  expect(recent.stats(5_000)).toMatchObject({ open: 3, sentBytesPerSecond: 100 });
  expect(recent.stats(9_000)?.open).toBe(0);
  expect(recent.stats(20_000)).toBeUndefined();
});
