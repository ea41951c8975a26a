import { expect, test, vi } from "vitest";
import { AllowedSilence, ClientKeepalive } from "./liveness.ts";

test("a ping counts as keepalive only if no data was sent since the previous ping", () => {
  const keepalive = new ClientKeepalive();
  for (const sentBytes of [5, 10, 70_000]) keepalive.pinged(sentBytes);
  expect(keepalive.isUsed).toBe(false);
  keepalive.pinged(70_000);
  keepalive.waited(86_400_000);
  expect(keepalive.isUsed).toBe(true);
});

test("a probe from another agent counts as keepalive until this agent's own probe would have timed out", () => {
  const keepalive = new ClientKeepalive();
  keepalive.probed();
  keepalive.waited(26_000);
  expect(keepalive.isUsed).toBe(true);
  keepalive.waited(5_000);
  expect(keepalive.isUsed).toBe(false);
});

test("silent streams are visited only when one of them may have been silent for too long", () => {
  const keepalive = new ClientKeepalive();
  const stream = {
    get maxSilenceMs(): number {
      return keepalive.isUsed ? 5_000 : 300_000;
    },
  };
  const streams = { values: vi.fn(() => [stream]) };
  const allowed = new AllowedSilence();
  allowed.lowerTo(stream.maxSilenceMs);
  const areExceeded = (...seconds: number[]): boolean[] =>
    seconds.map((count) => allowed.isExceeded(1_000 * count, streams));
  expect(areExceeded(1, 5, 299)).toEqual([false, false, false]);
  expect(streams.values).not.toHaveBeenCalled();
  expect(areExceeded(300)).toEqual([true]);
  keepalive.probed();
  expect(areExceeded(4, 5, 6)).toEqual([false, true, true]);
  keepalive.waited(60_000);
  expect(areExceeded(5, 299, 300)).toEqual([false, false, true]);
});
