import { expect, test } from "vitest";
import { counted, failures, latency, NONE, rate, success } from "./format-stats.ts";

test("rates keep their digits, and say when there is none", () => {
  expect([undefined, 0, 0.2, 9.876, 12.34, 1234.5].map(rate)).toEqual([
    ...[NONE, "0", "0.20", "9.88", "12.3", "1,235"],
  ]);
});

test("a success of 100 % means that nothing failed", () => {
  expect(success({})).toBe(NONE);
  expect(success({ perSecond: 1, failedShare: 0 })).toBe("100");
  expect(success({ perSecond: 1, failedShare: 0.00001 })).toBe("99.99");
  expect(success({ perSecond: 1, failedShare: 0.05 })).toBe("95.00");
  expect(success({ perSecond: 1, failedShare: 1 })).toBe("0.00");
});

test("few failures are not none", () => {
  expect(failures({ failedShare: 0.00001 })).toBe("0.1 % fail");
  expect(failures({ failedShare: 0.0833 })).toBe("8.4 % fail");
  expect(failures({ failedShare: 0.5 })).toBe("50 % fail");
});

test("no latency is no figure; longer ones have no decimals", () => {
  expect([null, undefined, 0.4, 12.3, 4_321].map(latency)).toEqual([
    ...[NONE, NONE, "0.4", "12", "4,321"],
  ]);
  expect([counted(1, "service"), counted(1_200, "service")]).toEqual([
    ...["1 service", "1,200 services"],
  ]);
});
