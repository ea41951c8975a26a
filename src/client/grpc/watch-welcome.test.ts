import { expect, test } from "vitest";
import { msToDuration } from "../../shared/wire/duration.ts";
import { welcomeFromWire } from "./watch-welcome.ts";

test("a welcome needs a safe epoch, and its heartbeat interval is bounded", () => {
  const rest = { replicaId: "a", replicas: [], capabilities: [] };
  const read = (ms: number, epoch = 1n) =>
    welcomeFromWire({ ...rest, epoch, heartbeatInterval: msToDuration(ms) }).heartbeatIntervalMs;
  expect([-1, 0, 2_000, 2 ** 40].map((ms) => read(ms))).toEqual([100, 10_000, 2_000, 60_000]);
  expect(() => read(2_000, 2n ** 64n - 1n)).toThrow("welcome.epoch");
});
