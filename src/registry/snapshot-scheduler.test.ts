import { setImmediate as turn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { quietLog } from "../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aRegistry } from "../../test/support/registry/registry.ts";
import { SnapshotScheduler } from "./snapshot-scheduler.ts";
import { noRegistryStore } from "./store/no-registry-store.ts";

test("a snapshot scheduler that is stopped during a write schedules no further snapshot", async () => {
  const clock = new FakeClock();
  const written = Promise.withResolvers<void>();
  const writeSnapshot = vi.fn(() => written.promise);
  const { keepsNothing: _, ...others } = noRegistryStore;
  const store = { ...others, writeSnapshot };
  const scheduler = new SnapshotScheduler({
    clock,
    log: quietLog,
    store,
    registry: { records: aRegistry(), observe: () => undefined },
  });
  clock.advance(1_000);
  await turn();
  const after = vi.spyOn(clock, "after");
  const stopped = scheduler.stop();
  written.resolve();
  await stopped;
  await turn();
  expect(writeSnapshot).toHaveBeenCalledTimes(2);
  expect(after).not.toHaveBeenCalled();
});
