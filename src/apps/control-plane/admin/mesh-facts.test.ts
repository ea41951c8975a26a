import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  idleAlarmsOf,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { FINDING_RULES } from "../../../diagnosis/catalogue.ts";
import { AlarmFactsCollector } from "../alarms/alarm-facts.ts";
import { ALARM_RULES } from "../alarms/alarm-rules.ts";
import { findingsPage } from "./findings-page.ts";

function aPlane() {
  const clock = new FakeClock();
  const plane = aControlPlane(clock, { settleAfterMs: 0 });
  onTestFinished(() => void plane.stop());
  plane.replica.register(aRegisterInput({ leaseMs: 300_000 }));
  clock.advance(1_000);
  return { clock, plane };
}

test("alarm rules do not read the instances of a healthy service", () => {
  const { plane } = aPlane();
  const read = vi.spyOn(plane.replica, "leaseRemainingMs");
  const facts = new AlarmFactsCollector(plane).facts([], []);
  expect(ALARM_RULES.flatMap(({ find, limit = 0 }) => find(facts, limit) ?? [])).toEqual([]);
  expect(read).not.toHaveBeenCalled();
  expect(facts.services?.[0]?.instances).toHaveLength(1);
  expect(read).toHaveBeenCalledOnce();
});

test("the findings page caches its result for five seconds", async () => {
  const { clock, plane } = aPlane();
  const page = findingsPage(idleAlarmsOf(plane).diagnose, clock);
  const ids = async () => (await page()).map(({ id }) => id);
  expect(await ids()).toContain("single-instance");
  plane.replica.register(aRegisterInput({ id: "second", leaseMs: 300_000 }));
  expect(await ids()).toContain("single-instance");
  clock.advance(5_001);
  expect(await ids()).not.toContain("single-instance");
});

test("with many instances, the findings page yields to the event loop between rules", async () => {
  const { plane } = aPlane();
  for (let i = 0; i < 5_000; i++) plane.replica.register(aRegisterInput({ id: `i-${i}` }));
  const check = idleAlarmsOf(plane).diagnose();
  let turns = 0;
  while ((await Promise.race([check, setImmediate()])) === undefined) turns++;
  expect(turns).toBeGreaterThanOrEqual(FINDING_RULES.length - 1);
});
