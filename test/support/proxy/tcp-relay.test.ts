import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { serveLocally } from "../harness/local-server.ts";
import { waitUntil } from "../harness/wait-until.ts";
import { TcpRelay } from "./tcp-relay.ts";

/** A server that sends all text back in capitals. */
async function startEcho(): Promise<number> {
  const server = createServer((socket) => {
    socket.on("data", (bytes) => socket.write(bytes.toString().toUpperCase()));
  });
  return (await serveLocally(server)).port;
}

async function dial(port: number): Promise<{ socket: Socket; heard: () => string }> {
  const socket = connect(port, "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  let text = "";
  socket.on("data", (bytes) => {
    text += bytes.toString();
  });
  await once(socket, "connect");
  return { socket, heard: () => text };
}

test("TcpRelay delays data during a simulated network cut, and delivers the data afterwards", async () => {
  const relay = await TcpRelay.start(await startEcho());
  onTestFinished(() => relay.stop());
  const before = await dial(relay.port);
  before.socket.write("a");
  await waitUntil("the answer", () => before.heard() === "A");
  relay.cut();
  before.socket.write("b");
  const during = await dial(relay.port);
  during.socket.write("c");
  // Use a second, uncut relay as a control: once it responds, the cut relay has had enough time to respond too.
  const beside = await TcpRelay.start(await startEcho());
  onTestFinished(() => beside.stop());
  const other = await dial(beside.port);
  other.socket.write("d");
  await waitUntil("the answer beside", () => other.heard() === "D");
  expect([before.heard(), during.heard()]).toEqual(["A", ""]);
  relay.heal();
  await waitUntil("late answers", () => before.heard() === "AB");
  await waitUntil("late answers", () => during.heard() === "C");
});

test("TcpRelay passes on the end of a connection from one side to the other", async () => {
  const relay = await TcpRelay.start(await startEcho());
  onTestFinished(() => relay.stop());
  const { socket } = await dial(relay.port);
  socket.end();
  await once(socket, "close");
  expect(socket.readableEnded).toBe(true);
});
