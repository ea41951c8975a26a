import { expect, test } from "vitest";
import { drainOutcome, parseWeight, undrainOutcome, warningBefore } from "./changes.ts";

const healthy = { id: "a", state: "healthy" } as const;
const draining = { id: "a", state: "draining" } as const;

test("only a whole number in the range is a weight", () => {
  expect(["0", " 200 ", "10000"].map(parseWeight)).toEqual([0, 200, 10_000]);
  for (const text of ["", " ", "2-00", "1e", "1e2", "0x10", "1.5", "1,000", "-1", "10001", "2 00"])
    expect(parseWeight(text), text).toBeUndefined();
});

test("a dialog warns before it removes the last ready instance, or ends a maintenance", () => {
  const before = (
    verb: "drain" | "undrain" | "evict",
    ...all: Parameters<typeof warningBefore>[1]
  ) => warningBefore({ verb, namespace: "default", service: "orders", instance: "a" }, all);
  expect(before("drain", healthy, { ...healthy, id: "b" })).toBeUndefined();
  expect(before("drain", healthy, { ...draining, id: "b" })).toContain("last resort");
  expect(before("evict", healthy, { id: "b", state: "unhealthy" })).toContain("may fail");
  expect(before("undrain", draining)).toBeUndefined();
  expect(before("undrain", { ...draining, maintenance: {} })).toContain("ends the maintenance");
  expect(before("undrain", { ...draining, maintenance: { machine: "10.0.0.7" } })).toContain(
    "weir maintenance end 10.0.0.7",
  );
});

test("a drain is safe, or continues, only while the instance is still draining", () => {
  const safe = { outcome: "safe", agentCount: 2, pending: [] };
  const late = { ...safe, outcome: "deadline", pending: [{ agentId: "web", detail: "busy" }] };
  expect(drainOutcome(safe, draining)).toMatch(/^Safe to stop: 2 agents/);
  expect(drainOutcome(late, draining)).toMatch(/web: busy. The drain continues.$/);
  expect(drainOutcome(safe, healthy)).toMatch(/^The drain was cancelled.*not safe/);
  expect(drainOutcome(late, healthy)).toMatch(/^The drain was cancelled.*not safe/);
  expect(drainOutcome(late, undefined)).toContain("no longer registered");
});

test("an undrain promises requests only to an instance that can get them", () => {
  expect(undrainOutcome(healthy)).toContain("may use the instance again");
  expect(undrainOutcome({ ...healthy, whyUnused: "it is retired" })).toContain(
    "no requests: it is retired",
  );
  expect(undrainOutcome({ id: "a", state: "unhealthy" })).toContain("no requests");
  expect(undrainOutcome({ id: "a", state: "suspect" })).toContain("no heartbeats");
  expect(undrainOutcome(draining)).toContain("draining again");
  expect(undrainOutcome(undefined)).toContain("no longer registered");
});
