import type { Socket } from "node:net";
import { expect, test } from "vitest";
import {
  HANDSHAKE_SLOT_MS,
  MAX_PENDING_HANDSHAKES,
  PendingHandshakes,
} from "./pending-handshakes.ts";

const from = (remotePort: number) => ({ remoteAddress: "10.0.0.1", remotePort }) as Socket;

test("a pending handshake expires on time even if a newer connection reuses another one's port", () => {
  let nowMs = 0;
  const handshakes = new PendingHandshakes(() => nowMs);
  for (let port = 0; port < MAX_PENDING_HANDSHAKES; port++) handshakes.started(from(port));
  expect(handshakes.isFull).toBe(true);
  nowMs = HANDSHAKE_SLOT_MS - 1;
  handshakes.started(from(0));
  nowMs = HANDSHAKE_SLOT_MS;
  expect(handshakes.isFull).toBe(false);
  const has = (port: number) => handshakes.has({ getPeer: () => `10.0.0.1:${port}` });
  expect([has(0), has(1)]).toEqual([true, false]);
});

test("an already closed connection does not count as a pending handshake", () => {
  const handshakes = new PendingHandshakes(() => 0);
  for (let i = 0; i < MAX_PENDING_HANDSHAKES; i++) handshakes.started({ remotePort: i } as Socket);
  expect(handshakes.isFull).toBe(false);
});
