import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { natsDefectsOf } from "./nats-versions.ts";

test.each([
  ["2.9.10", 5],
  ["2.10.22", 5],
  ["2.10.27", 5],
  ["2.11.0", 4],
  ["2.12.3", 2],
  ["2.15.3-RC.1", 2],
  ["2.15.3", 0],
  ["2.15.10", 0],
  ["3.0.0", 0],
])("NATS %s has %i known defects", (version, count) => {
  expect(natsDefectsOf(version)).toHaveLength(count);
});

test("the shipped NATS version has no known defect", () => {
  const { nats } = JSON.parse(readFileSync("packaging/versions.json", "utf8"));
  expect(natsDefectsOf(nats.version.slice(1))).toEqual([]);
});
