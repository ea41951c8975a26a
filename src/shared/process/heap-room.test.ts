import { expect, onTestFinished, test, vi } from "vitest";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { HeapRoomMeter } from "./heap-room.ts";
import { collectAllGarbage } from "./v8-flags.ts";

test("a meter that reads low measures again by itself, after 5 s and then after 10 s", async () => {
  const meter = new HeapRoomMeter();
  vi.spyOn(meter, "isLow", "get").mockReturnValue(true);
  const timers = vi.spyOn(globalThis, "setTimeout");
  onTestFinished(() => {
    meter.stop();
    timers.mockRestore();
  });
  const recheckAfter = (ms: number) =>
    waitUntil(
      `a check is due in ${ms} ms`,
      () => timers.mock.calls.find(([, delay]) => delay === ms)?.[0],
    );
  collectAllGarbage("regular");
  (await recheckAfter(5_000))();
  await recheckAfter(10_000);
  expect(meter.liveBytes).toBeGreaterThan(0);
});
