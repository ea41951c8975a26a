import { expect, test } from "vitest";
import { droppedConnectionShare, formatActivity } from "./connections.ts";

const connections = { open: 2, sentBytesPerSecond: 20_000, receivedBytesPerSecond: 1_500 };

test.each([
  ["a database", { perSecond: 0, connections }, "21.5 kB/s"],
  ["a web service with a few WebSockets", { perSecond: 120, connections }, "120/s"],
  ["an idle service", { perSecond: 0 }, "0/s"],
])("the dashboard shows the traffic of %s in a suitable unit", (_, row, text) => {
  expect(formatActivity(row)).toBe(text);
});

test("the share of dropped connections is relative to all open and closed connections", () => {
  const closes = [{ reason: "dropped", perSecond: 1 / 15 }];
  expect(
    droppedConnectionShare({ ...connections, open: 99, openedPerSecond: 0, closes }),
  ).toBeCloseTo(0.01);
});
