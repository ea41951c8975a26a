import { expect, test } from "vitest";
import { ClientKeepalive } from "./liveness.ts";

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
