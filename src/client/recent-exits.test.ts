import { expect, test } from "vitest";
import { RecentExits } from "./recent-exits.ts";

test("each registration's latest exit is reported for a while, the newest first", () => {
  const exits = new RecentExits();
  const add = (registrationId: string, code: number, nowMs: number): void =>
    exits.add({ key: "default/orders/a", registrationId }, { code, signal: "" }, nowMs);
  add("first", 1, 0);
  add("second", 2, 30_000);
  add("second", 3, 30_000);
  const codesAt = (nowMs: number) => exits.reports(nowMs).map(({ exit }) => exit?.code);
  expect([30_000, 70_000, 100_000].map(codesAt)).toEqual([[3, 1], [3], []]);
});
