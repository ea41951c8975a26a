import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { waitUntil } from "../harness/wait-until.ts";
import { LoadLoop } from "./load-loop.ts";

test.each([{ everyMs: 1 }, { perSecond: 500 }])(
  "the open loop %o sends while requests hang, and its stop waits for them",
  async (pace) => {
    const gate = Promise.withResolvers<void>();
    const load = new LoadLoop(pace, (turn) => gate.promise.then(() => turn));
    await waitUntil("five requests hang", () => load.inFlight >= 5);
    const [stopped, count] = [load.stop(), load.sentCount];
    await delay(20).then(gate.resolve);
    await stopped;
    expect(load.answers).toEqual([...Array(count).keys()]);
  },
);

test("a rate catches up on the requests that were due while the process was busy", async () => {
  const load = new LoadLoop({ perSecond: 1_000 }, async () => undefined);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  await delay(10);
  await load.finish();
  expect(load.endedCount).toBeGreaterThanOrEqual(100);
});

test("a closed loop has one request per lane in flight, and continues after a failure", async () => {
  let most = 0;
  const load: LoadLoop = new LoadLoop({ pauseMs: 0, lanes: 3 }, async (turn) => {
    await delay(1);
    most = Math.max(most, load.inFlight);
    if (turn < 3) throw new Error("refused");
  });
  await waitUntil("ten requests succeed", () => load.endedCount >= 13);
  await expect(load.finish()).rejects.toThrow(/^3 of \d+ requests failed: .* Error: refused$/);
  expect(most).toBe(3);
  expect(load.answers).toEqual([]);
});
