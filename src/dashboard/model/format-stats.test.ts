import { expect, test } from "vitest";
import {
  formatCount,
  formatFailures,
  formatLatency,
  formatRate,
  formatSuccess,
  NO_VALUE,
} from "./format-stats.ts";

test("a rate is shown with at least three digits, and a missing rate as a dash", () => {
  expect([undefined, 0, 0.2, 9.876, 12.34, 1234.5].map(formatRate)).toEqual([
    ...[NO_VALUE, "0", "0.20", "9.88", "12.3", "1,235"],
  ]);
});

test("the success rate is 100 % only if no request failed", () => {
  expect(formatSuccess({})).toBe(NO_VALUE);
  expect(formatSuccess({ perSecond: 1, failedShare: 0 })).toBe("100");
  expect(formatSuccess({ perSecond: 1, failedShare: 0.00001 })).toBe("99.99");
  expect(formatSuccess({ perSecond: 1, failedShare: 0.05 })).toBe("95.00");
  expect(formatSuccess({ perSecond: 1, failedShare: 1 })).toBe("0.00");
});

test("a small failure percentage is rounded up, so it is never shown as 0", () => {
  expect(formatFailures({ failedShare: 0.00001 })).toBe("0.1 % fail");
  expect(formatFailures({ failedShare: 0.0833 })).toBe("8.4 % fail");
  expect(formatFailures({ failedShare: 0.5 })).toBe("50 % fail");
});

test("a missing latency is shown as a dash, and a large latency without decimals", () => {
  expect([null, undefined, 0.4, 12.3, 4_321].map(formatLatency)).toEqual([
    ...[NO_VALUE, NO_VALUE, "0.4", "12", "4,321"],
  ]);
  expect([formatCount(1, "service"), formatCount(1_200, "service")]).toEqual([
    ...["1 service", "1,200 services"],
  ]);
});
