import { setImmediate as turn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { quietLog } from "../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aRegistry } from "../../test/support/registry/registry.ts";
import type { RegistryObserver, StoredChange } from "./core/registry-listener.ts";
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

test("changes that overflow the backlog are saved by a snapshot, which starts a journal segment first", async () => {
  const clock = new FakeClock();
  const calls: string[] = [];
  const note = (name: string) => async () => void calls.push(name);
  const { keepsNothing: _, ...others } = noRegistryStore;
  const store = { ...others, beginSnapshot: note("begin"), writeSnapshot: note("write") };
  const observers: RegistryObserver[] = [];
  const registry = {
    records: aRegistry(),
    observe: (one: RegistryObserver) => observers.push(one),
  };
  const scheduler = new SnapshotScheduler({ clock, log: quietLog, store, registry });
  const callsAfter = async (changes: number) => {
    calls.length = 0;
    for (let i = 0; i < changes; i++)
      observers[0]?.stored?.({ service: "default/orders", id: `i-${i}` } as StoredChange);
    clock.advance(1_000);
    await turn();
    return calls;
  };
  await callsAfter(0);
  expect(await callsAfter(100_000)).toEqual([]);
  expect(await callsAfter(100_001)).toEqual(["begin", "write"]);
  expect(await callsAfter(1)).toEqual([]);
  await scheduler.stop();
});
