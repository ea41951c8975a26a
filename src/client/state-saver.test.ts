import { expect, test, vi } from "vitest";
import { FakeLog } from "../../test/support/client/fake-streams.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { SAVE_RETRY_MS } from "../shared/timing/retried-save.ts";
import { createEndpointSaver } from "./state-saver.ts";

function saving() {
  const clock = new FakeClock();
  const log = new FakeLog();
  const writes: (() => void)[] = [];
  let isBroken = false;
  const close = vi.fn(async () => undefined);
  const saver = createEndpointSaver({
    clock,
    log,
    content: () => ({ services: [], positions: [] }),
    store: {
      load: () => undefined,
      close,
      save: () =>
        isBroken
          ? Promise.reject(new Error("disk full"))
          : new Promise<void>((resolve) => {
              writes.push(resolve);
            }),
    },
  });
  return {
    clock,
    log,
    saver,
    writes,
    close,
    breakDisk(isFull = true) {
      isBroken = isFull;
    },
  };
}

async function settled(): Promise<void> {
  for (let i = 0; i < 5; i++) await Promise.resolve();
}

test("the state saver combines all changes within 2 s into one write", async () => {
  const { clock, saver, writes } = saving();
  for (let i = 0; i < 100; i++) saver.saveLater();
  clock.advance(SAVE_RETRY_MS - 1);
  await settled();
  expect(writes).toHaveLength(0);
  clock.advance(1);
  await settled();
  expect(writes).toHaveLength(1);
  saver.saveLater();
  clock.advance(10 * SAVE_RETRY_MS);
  await settled();
  expect(writes).toHaveLength(1);
  writes[0]?.();
  await settled();
  clock.advance(SAVE_RETRY_MS);
  await settled();
  expect(writes).toHaveLength(2);
});

test("stopping the state saver writes pending changes once, and then closes the store", async () => {
  const { clock, saver, writes, close } = saving();
  saver.saveLater();
  const stopped = saver.stop();
  await settled();
  expect(writes).toHaveLength(1);
  expect(close).not.toHaveBeenCalled();
  writes[0]?.();
  await stopped;
  expect(close).toHaveBeenCalledOnce();
  clock.advance(10 * SAVE_RETRY_MS);
  await settled();
  expect(writes).toHaveLength(1);
});

test("stopping the state saver writes nothing if there are no changes", async () => {
  const { saver, writes } = saving();
  await saver.stop();
  expect(writes).toHaveLength(0);
});

test("a disk that stays full is logged once, and the agent continues", async () => {
  const { clock, saver, log, breakDisk } = saving();
  breakDisk();
  for (let i = 0; i < 3; i++) {
    saver.saveLater();
    clock.advance(SAVE_RETRY_MS);
    await settled();
  }
  expect(log.linesWith("warn:")).toHaveLength(1);
});

test("a failed state write is retried even if the state does not change again", async () => {
  const { clock, saver, writes, breakDisk } = saving();
  breakDisk();
  saver.saveLater();
  clock.advance(SAVE_RETRY_MS);
  await settled();
  breakDisk(false);
  clock.advance(SAVE_RETRY_MS);
  await settled();
  expect(writes).toHaveLength(1);
});
