import { expect, test } from "vitest";
import { ReportDelays } from "./late-reports.ts";

test("reports are late by the time that they were held up, whatever the sender's clock shows", () => {
  const delays = new ReportDelays();
  const originMs = 7_000_000;
  expect(delays.of(originMs, 0)).toBe(0);
  expect(delays.of(originMs + 1_000, 2_500)).toBe(0);
  const backlog = [2_000, 8_000, 9_900].map((sentAtMs) => delays.of(originMs + sentAtMs, 10_000));
  expect(backlog.map((ms) => Math.round(ms / 1_000))).toEqual([8, 2, 0]);
});

test("a stream's first report is late if it was held up", () => {
  expect(new ReportDelays(5_000).of(1_000, 26_000)).toBeCloseTo(20_000, -2);
});

test("a sender whose clock has stood still is soon on time again", () => {
  const delays = new ReportDelays(0);
  const late = [1, 2, 3, 4, 5, 6, 7, 8].filter((s) => delays.of(s * 1_000, 60_000 + s * 1_000) > 0);
  expect(late).toEqual([1, 2, 3, 4, 5, 6]);
});

test("a sender whose clock runs slow is never late", () => {
  const delays = new ReportDelays(0);
  const minutes = Array.from({ length: 1_440 }, (_, i) => i * 60_000);
  expect(minutes.filter((nowMs) => delays.of(nowMs * 0.9995, nowMs) > 0)).toEqual([]);
});

test("the first report after an idle week is on time, although the sender's clock runs slow", () => {
  const weekMs = 7 * 86_400_000;
  expect(new ReportDelays(0).of(weekMs * 0.99995, weekMs)).toBe(0);
});
