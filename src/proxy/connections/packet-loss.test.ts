import { EventEmitter, once } from "node:events";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { segmentCountsOf } from "../../shared/network/socket-calls.ts";
import { PacketLossMeter } from "./packet-loss.ts";

const PATH = { from: "10.0.0.1", address: "10.0.0.2" };

function aMeter() {
  let readings = 0;
  const meter = new PacketLossMeter((socket) => {
    readings++;
    return Reflect.get(socket, "counts");
  });
  const open = (address: string, dataReceived = 1) => {
    const counts = { sent: 0, dataSent: 0, dataReceived, resent: 0, duplicates: 0 };
    const socket = Object.assign(new EventEmitter(), { counts, localAddress: "10.0.0.1" });
    meter.follow(socket as never, address);
    return socket;
  };
  let nowMs = 0;
  const sample = (afterMs = 1_000) => {
    nowMs += afterMs;
    return ["10.0.0.2", "10.0.0.3"].flatMap((address) => meter.take(address, nowMs) ?? []);
  };
  return { open, sample, readings: () => readings };
}

test("an address is reported from its first loss until two minutes after its last", () => {
  const { open, sample } = aMeter();
  const [first, second, sound] = [open("10.0.0.2"), open("10.0.0.2"), open("10.0.0.3")];
  expect(sample()).toEqual([]);
  Object.assign(first.counts, { dataSent: 8, resent: 3, duplicates: 1 });
  second.counts.dataSent = 2;
  sound.counts.dataSent = 50;
  expect(sample()).toEqual([{ ...PATH, sent: 10, lost: 2 }]);
  expect(sample(0), "a second service at the address reports nothing").toEqual([]);
  const later = Array.from({ length: 130 }, () => {
    first.counts.dataSent++;
    return sample();
  });
  expect(later[0]).toEqual([{ ...PATH, sent: 1, lost: 0 }]);
  expect(later.flat()).toHaveLength(120);
});

test("a late acknowledgement and a full accept queue are no loss", () => {
  const { open, sample } = aMeter();
  const [late, waiting] = [open("10.0.0.2"), open("10.0.0.3", 0)];
  sample();
  Object.assign(late.counts, { dataSent: 8, resent: 3, duplicates: 3 });
  Object.assign(waiting.counts, { dataSent: 5, resent: 4 });
  expect(sample()).toEqual([]);
  waiting.counts.dataReceived = 1;
  expect(sample()).toEqual([]);
});

test("many connections take turns, and closed ones are forgotten", () => {
  const { open, sample, readings } = aMeter();
  const sockets = Array.from({ length: 256 }, () => open("10.0.0.2"));
  sample();
  sample();
  expect(readings()).toBe(256);
  for (const { counts } of sockets) Object.assign(counts, { dataSent: 2, resent: 1 });
  expect([...sample(), ...sample()].map(({ lost }) => lost)).toEqual([128, 128]);
  for (const socket of sockets) socket.emit("close");
  sample();
  expect(readings()).toBe(512);
});

test.runIf(process.platform === "linux")("the kernel's counts are read correctly", async () => {
  const server = createServer((socket) => socket.once("data", () => socket.write("pong")));
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const socket = connect(Reflect.get(Object(server.address()), "port"), "127.0.0.1");
  await once(socket.setNoDelay(), "connect");
  expect(segmentCountsOf(socket)).toMatchObject({ dataSent: 0, dataReceived: 0 });
  socket.write("ping");
  await once(socket, "data");
  const { dataSent = 0, dataReceived, resent = 0 } = segmentCountsOf(socket) ?? {};
  expect([dataSent - resent, dataReceived]).toEqual([1, 1]);
  await once(socket.end(), "close");
  expect(segmentCountsOf(socket)).toBeUndefined();
});
