import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { AdmissionQueue } from "../../core/resilience/admission-queue.ts";
import { admitConnection, EVENT_LOOP, limitBacklog } from "./admission.ts";

// These tests fail if Node changes the two internal properties that admission uses.

async function aServer() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return server;
}

test("a flood changes the backlog of the listening socket, and its end restores it", async () => {
  const server = await aServer();
  const listen = vi.spyOn(Reflect.get(server, "_handle"), "listen");
  const now = vi.spyOn(EVENT_LOOP, "nowMs").mockReturnValue(0);
  const overloaded = vi.spyOn(EVENT_LOOP as { overloaded(): void }, "overloaded").mockReturnValue();
  onTestFinished(() => void vi.restoreAllMocks());
  limitBacklog([server], 4_096);
  for (let i = 0; i < 100; i++) server.emit("connection");
  now.mockReturnValue(1_000);
  await vi.waitFor(() => expect(listen).toHaveBeenCalledTimes(2), 20_000);
  expect(listen.mock.calls).toEqual([[20], [4_096]]);
  expect(listen.mock.results.map(({ value }) => value)).toEqual([0, 0]);
  expect(overloaded).toHaveBeenCalledOnce();
});

test("a client that leaves while it waits gets no handshake", async () => {
  const server = await aServer();
  connect((server.address() as AddressInfo).port, "127.0.0.1").end("hello");
  const [socket] = (await once(server, "connection")) as [Socket];
  const policy = { perTurn: 1, oldestEvery: 1, newestFirstAfterMs: 0, maxWaitMs: 1, maxWaiting: 1 };
  const hasRoom = () => Reflect.get(socket, "_readableState").ended;
  const begin = vi.fn();
  admitConnection(
    socket,
    begin,
    new AdmissionQueue(policy, { ...EVENT_LOOP, nowMs: () => 0, hasRoom }),
  );
  await once(socket, "close");
  expect(begin).not.toHaveBeenCalled();
});
