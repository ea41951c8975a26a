import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { buffer, text } from "node:stream/consumers";
import { setImmediate as endOfTurn } from "node:timers/promises";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { EndpointConnection } from "../../../src/proxy/connections/endpoint-connection.ts";
import { ioBatch } from "../../../src/proxy/connections/io-batch.ts";
import { resetSocket } from "../../../src/proxy/connections/reset-socket.ts";
import {
  readBorrowedBytes,
  readTunnelBytes,
} from "../../../src/proxy/connections/socket-reader.ts";
import {
  mustAwaitDrain,
  writeBorrowedBytes,
} from "../../../src/proxy/connections/socket-writer.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";

let keyPair: { cert: Buffer; key: Buffer } | undefined;

function tlsOptions() {
  if (keyPair === undefined) {
    const { cert, key } = new TestCa(scratchFolder()).issue({});
    keyPair = { cert: readFileSync(cert), key: readFileSync(key) };
  }
  return keyPair;
}

describe.each(["TCP", "TLS"])("a %s socket in a busy process", (kind) => {
  async function connected() {
    const busy = vi.spyOn(ioBatch, "takesRead").mockImplementation(() => {
      ioBatch.open();
      return true;
    });
    const { promise, resolve } = Promise.withResolvers<Socket>();
    const server = kind === "TLS" ? createTlsServer(tlsOptions(), resolve) : createServer(resolve);
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo;
    const options = { port, host: "127.0.0.1", rejectUnauthorized: false };
    const peer: Socket = kind === "TLS" ? connectTls(options) : connect(options);
    const socket = await promise;
    server.close();
    // After this round trip, TLS has no write of its own in progress.
    socket.write("hello");
    await once(peer, "data");
    await endOfTurn();
    onTestFinished(() => {
      busy.mockRestore();
      peer.destroy();
      socket.destroy();
    });
    return { peer: peer.setNoDelay().pause(), socket: socket.setNoDelay() };
  }

  test.each([
    { how: "end", close: (socket: Socket) => socket.end("c"), expected: "abc" },
    {
      how: "write",
      close: (socket: Socket) => socket.write("c", () => socket.end()),
      expected: "abc",
    },
    { how: "destroy", close: (socket: Socket) => socket.destroy(), expected: "ab" },
    { how: "a reset", close: resetSocket, expected: "ab" },
  ])("sends its deferred bytes before $how", async ({ close, expected }) => {
    const { peer, socket } = await connected();
    let received = "";
    peer
      .on("error", () => undefined)
      .on("data", (bytes) => {
        received += bytes;
      });
    readBorrowedBytes(socket, () => undefined);
    ioBatch.open();
    const borrowed = Buffer.from("-b");
    writeBorrowedBytes(socket, "a", borrowed, 1);
    borrowed.fill(0);
    close(socket);
    await new Promise((resolve) => peer.resume().on("close", resolve));
    expect(received).toBe(expected);
  });

  test("delivers the last bytes before the end of its input, even while it is paused", async () => {
    const { peer, socket } = await connected();
    const stop = readBorrowedBytes(socket, () => undefined);
    stop();
    socket.pause();
    peer.end("last words");
    await waitUntil("the bytes", () => socket.readableLength > 0);
    expect(await text(socket)).toBe("last words");
  });

  if (kind === "TLS")
    test("delivers the bytes that precede an invalid record", async () => {
      const { peer, socket } = await connected();
      let received = "";
      readBorrowedBytes(socket, (bytes) => {
        received += bytes;
      });
      socket.on("error", () => undefined);
      peer.on("error", () => undefined).write("last words");
      writeSync(Reflect.get(peer, "_handle").fd, "not a TLS record");
      await new Promise((resolve) => socket.on("close", resolve));
      expect(received).toBe("last words");
    });

  test("stops reading small messages while it is paused", async () => {
    const { peer, socket } = await connected();
    readBorrowedBytes(socket, () => undefined);
    socket.pause().on("error", () => undefined);
    for (let i = 0; i < 200; i++) {
      peer.write(Buffer.alloc(5_000));
      await endOfTurn();
    }
    expect(socket.readableLength).toBeGreaterThan(0);
    expect(socket.readableLength).toBeLessThan(300_000);
  });

  test("keeps its bytes in order and apart from those of 40 other sockets", async () => {
    const pairs = await Promise.all(Array.from({ length: 41 }, connected));
    const sizes = [1, 700, 16_383, 16_384, 3, 16_385, 9_000, 130_000, 50];
    const echoes = pairs.map(async ({ peer, socket }, index) => {
      socket.on("drain", () => socket.resume());
      readTunnelBytes(socket, (bytes) => {
        writeBorrowedBytes(socket, "", bytes);
        return !mustAwaitDrain(socket);
      });
      const pieces = sizes.map((_, at) => randomBytes(sizes[(at + index) % sizes.length] ?? 0));
      for (const piece of pieces) {
        peer.write(piece);
        await endOfTurn();
      }
      return (await buffer(peer.end())).equals(Buffer.concat(pieces));
    });
    expect(await Promise.all(echoes)).not.toContain(false);
  });
});

test("an idle endpoint connection is not reusable while unexpected bytes wait in the batch", async () => {
  const server = createServer((peer) => peer.write("HTTP/1.1 408 Request Timeout\r\n\r\n"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const address = { kind: "ip", value: "127.0.0.1" } as const;
  const read = Promise.withResolvers<void>();
  const busy = vi.spyOn(ioBatch, "takesRead").mockImplementation(() => {
    ioBatch.open();
    if (connection.socket.bytesRead > 0) read.resolve();
    return true;
  });
  const owner = { connected: () => undefined, closed: () => undefined };
  const target = { address, port, protocol: "http1", key: "idle" } as const;
  const connection = new EndpointConnection(target, 5_000, owner);
  onTestFinished(() => {
    busy.mockRestore();
    connection.destroy();
    server.close();
  });
  await read.promise;
  expect(connection.isReusable).toBe(false);
  // HTTP/2 and multiplexed connections may receive frames at any time.
  expect(connection.isUsable).toBe(true);
  await endOfTurn();
  expect(connection.socket.destroyed).toBe(true);
});
