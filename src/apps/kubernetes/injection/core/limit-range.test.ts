import { expect, test } from "vitest";
import { clampToLimitRanges, parseQuantity } from "./limit-range.ts";

const USUAL = { requests: { cpu: "50m", memory: "96Mi" }, limits: { memory: "512Mi" } };

test.each([
  [{ type: "Pod", max: { memory: "64Mi" } }, "50m 96Mi", "512Mi"],
  [{ max: { cpu: 1, memory: "256Mi" } }, "50m 96Mi", "256Mi 1000m"],
  [{ max: { memory: "80M" } }, "50m 76Mi", "76Mi"],
  [{ min: { cpu: "0.1", memory: "1Gi" } }, "100m 1024Mi", "1024Mi"],
  [
    { default: { cpu: "500m" }, maxLimitRequestRatio: { cpu: 4, memory: "2" } },
    "125m 256Mi",
    "512Mi 500m",
  ],
])(
  "under the LimitRange %j, the agent requests %s and is limited to %s",
  (bounds, requests, limits) => {
    const range = { metadata: {}, spec: { limits: [{ type: "Container", ...bounds }] } };
    const texts = Object.values(clampToLimitRanges(USUAL, [range])).map((one) =>
      Object.values(one).join(" "),
    );
    expect(texts).toEqual([requests, limits]);
  },
);

test("parseQuantity accepts decimal suffixes, binary suffixes and exponents", () => {
  expect(["250m", 2, "1k", "1Ki", "1e3", "1.5Gi", "much", undefined].map(parseQuantity)).toEqual([
    ...[0.25, 2, 1_000, 1_024, 1_000, 1.5 * 2 ** 30, Number.NaN, Number.NaN],
  ]);
});
