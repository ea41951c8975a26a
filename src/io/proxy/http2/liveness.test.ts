import { expect, test } from "vitest";
import { ClientKeepalive } from "./liveness.ts";

test("pings that follow data are no keepalive, but a ping without data is", () => {
  const keepalive = new ClientKeepalive();
  for (const sentBytes of [5, 10, 70_000]) keepalive.pinged(sentBytes);
  expect(keepalive.isUsed).toBe(false);
  keepalive.pinged(70_000);
  keepalive.waited(86_400_000);
  expect(keepalive.isUsed).toBe(true);
});

test("the probe of another agent counts for as long as an answer may take", () => {
  const keepalive = new ClientKeepalive();
  keepalive.probed();
  keepalive.waited(26_000);
  expect(keepalive.isUsed).toBe(true);
  keepalive.waited(5_000);
  expect(keepalive.isUsed).toBe(false);
});
