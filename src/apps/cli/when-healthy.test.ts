import { expect, test } from "vitest";
import type { InstanceListing } from "../../api/control-plane-api.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { waitForHealthyInstances } from "./when-healthy.ts";

test("waitForHealthyInstances does not count an instance that has not reached the other replicas", async () => {
  let nowMs = 0;
  const clock: Clock = {
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    after(delayMs, task) {
      nowMs += delayMs;
      queueMicrotask(task);
      return () => undefined;
    },
  };
  const list = [
    { state: "healthy" },
    { state: "healthy", isUnannounced: true },
  ] as InstanceListing[];
  await expect(waitForHealthyInstances(clock, 1, async () => list)).resolves.toBe(list);
  await expect(waitForHealthyInstances(clock, 2, async () => list)).rejects.toThrow(
    "1 of 2 instances are healthy after a minute; 1 more have not reached the other replicas",
  );
});
