import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { AdmissionQueue } from "../core/admission-queue.ts";
import { AdmissionQueues, admitConnection } from "./admission.ts";

test("the overload of one program does not affect another program in the same process", () => {
  const [overloaded, other] = [new AdmissionQueues(), new AdmissionQueues()];
  overloaded.streams.countRejection();
  expect([overloaded.isOverloaded, overloaded.hadStreamBacklog]).toEqual([true, true]);
  expect([other.isOverloaded, other.hadStreamBacklog]).toEqual([false, false]);
  expect(other.stats["stream"]?.rejected).toBe(0);
});

// The following tests fail if Node changes the two internal properties that admission uses.

async function aServer() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return server;
}

test("a listener shrinks its accept backlog during a connection flood, and restores it afterwards", async () => {
  const server = await aServer();
  const listen = vi.spyOn(Reflect.get(server, "_handle"), "listen");
  const admission = new AdmissionQueues();
  const now = vi.spyOn(admission.loop, "nowMs").mockReturnValue(0);
  const overloaded = vi.spyOn(admission.loop, "overloaded");
  admission.limitBacklog([server], 4_096);
  for (let i = 0; i < 100; i++) server.emit("connection");
  now.mockReturnValue(1_000);
  await waitUntil(() => expect(listen).toHaveBeenCalledTimes(2));
  expect(listen.mock.calls).toEqual([[40], [4_096]]);
  expect(listen.mock.results.map(({ value }) => value)).toEqual([0, 0]);
  expect(overloaded).toHaveBeenCalledOnce();
});

test("a client that disconnects while queued gets no TLS handshake", async () => {
  const server = await aServer();
  connect((server.address() as AddressInfo).port, "127.0.0.1").end("hello");
  const [socket] = (await once(server, "connection")) as [Socket];
  const policy = { perTurn: 1, oldestEvery: 1, newestFirstAfterMs: 0, maxWaitMs: 1, maxWaiting: 1 };
  const hasRoom = () => Reflect.get(socket, "_readableState").ended;
  const begin = vi.fn();
  const queue = new AdmissionQueue(policy, {
    ...new AdmissionQueues().loop,
    nowMs: () => 0,
    hasRoom,
  });
  admitConnection(queue, socket, begin);
  await once(socket, "close");
  expect(begin).not.toHaveBeenCalled();
});

test("during a connection flood, only clients that are still connected are admitted", async () => {
  const server = await aServer();
  const admission = new AdmissionQueues();
  const now = vi.spyOn(admission.loop, "nowMs").mockReturnValue(0);
  // Fake timers keep the flood state active, because only a timer ends it.
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  admission.limitBacklog([server], 4_096);
  for (let i = 0; i < 100; i++) server.emit("connection");
  now.mockReturnValue(1_000);
  await new Promise(setImmediate);

  const outcomes: string[] = [];
  for (const hasLeft of [true, false]) {
    const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
    onTestFinished(() => void client.destroy());
    const accepted = once(server, "connection");
    await new Promise((sent) =>
      hasLeft ? client.end("hi", () => sent(0)) : client.write("hi", sent),
    );
    const [socket] = (await accepted) as [Socket];
    const outcome = Promise.withResolvers<string>();
    socket.on("close", () => outcome.resolve("closed"));
    admission.unlessAbandoned(socket, () => outcome.resolve("admitted"));
    outcomes.push(await outcome.promise);
    socket.destroy();
  }
  expect(outcomes).toEqual(["closed", "admitted"]);
});
