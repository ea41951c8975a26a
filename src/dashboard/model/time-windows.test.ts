import { expect, test } from "vitest";
import { formatMoment } from "./time-windows.ts";

test("a time has its date unless it is today", () => {
  const atMs = new Date(2027, 0, 2, 14, 3, 9).getTime();
  expect(formatMoment(atMs, atMs + 1_000)).toBe("14:03:09");
  expect(formatMoment(atMs, atMs + 86_400_000)).toBe("2027-01-02 14:03:09");
});
