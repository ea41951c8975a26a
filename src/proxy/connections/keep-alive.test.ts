import type { Socket } from "node:net";
import { expect, test, vi } from "vitest";
import { enableKeepAlive } from "./keep-alive.ts";

test("a silent connection outlasts an outage of 80 s, and a dead peer is detected within 2 minutes", () => {
  const setKeepAlive = vi.fn();
  enableKeepAlive({ setKeepAlive } as unknown as Socket);
  const [isEnabled, delayMs, intervalMs, count] = setKeepAlive.mock.calls[0] ?? [];
  expect(isEnabled).toBe(true);
  // In the worst case, the outage begins with the first probe, and only the last one gets through.
  expect((count - 1) * intervalMs).toBeGreaterThanOrEqual(80_000);
  expect(delayMs + count * intervalMs).toBeLessThanOrEqual(120_000);
});
