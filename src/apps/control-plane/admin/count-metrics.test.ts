import { beforeEach, expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../../../test/support/registry/builders.ts";
import { metricsText } from "../../../../test/support/telemetry/metrics-text.ts";
import type { ControlPlane } from "../start.ts";
import { serverMetrics } from "./metrics.ts";

let clock: FakeClock;
let plane: ControlPlane;

beforeEach(() => {
  clock = new FakeClock();
  plane = aControlPlane(clock);
});

/** The samples of one metric, without its name. */
function samples(name: string): string[] {
  return metricsText(serverMetrics(plane, plane.admin.status()))
    .split("\n")
    .filter((line) => line.startsWith(name))
    .map((line) => line.slice(name.length).trim());
}

test("the expired-leases metric has a counter for each reason, starting at 0", () => {
  const expired = () => samples("weir_leases_expired_total");
  expect(expired()).toEqual([
    '{reason="silent"} 0',
    '{reason="refused"} 0',
    '{reason="replaced"} 0',
  ]);
  // Enough instances that two can expire without triggering self-preservation.
  const ids = Array.from({ length: 10 }, (_, i) => `i${i}`);
  for (const id of ids) {
    const address = { kind: "ip", value: `10.0.0.${id.slice(1)}` } as const;
    plane.replica.register(aRegisterInput({ id, address }));
  }
  const renew = () => void plane.replica.renew(ids.slice(1).map((id) => aLeaseKey(id)));
  for (let s = 0; s < 16; s++) {
    renew();
    clock.advance(1_000);
  }
  expect(expired()).toEqual([
    '{reason="silent"} 1',
    '{reason="refused"} 0',
    '{reason="replaced"} 0',
  ]);
  const { registry } = plane.replica;
  const record = registry.find(aLeaseKey("i1"));
  if (record === undefined) throw new Error("it is gone");
  registry.regroup(record, registry.unowned.group);
  registry.unowned.refused(record);
  clock.advance(1_000);
  expect(expired()).toEqual([
    '{reason="silent"} 1',
    '{reason="refused"} 1',
    '{reason="replaced"} 0',
  ]);
});

test("the metrics count a watcher once when it is disconnected for not acknowledging updates", () => {
  plane.replica.register(aRegisterInput({ id: "a" }));
  new TestAgent(plane, "slow").watch();
  const well = new TestAgent(plane, "well").watch();
  clock.advance(29_000);
  well.ack();
  expect(samples("weir_watch_slow_closed_total")).toEqual(["0"]);
  clock.advance(10_000);
  expect(samples("weir_watch_slow_closed_total")).toEqual(["1"]);
});
