import { connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { ControlPlaneAccessSettings } from "../../../src/client/control-plane-access.ts";
import { grpcWatchSource } from "../../../src/client/grpc/watch-client.ts";
import { openControlPlaneAccess } from "../../../src/client/open-control-plane-access.ts";
import type { WatchSource } from "../../../src/client/watch-source.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import { MAX_ADMITTED_PER_TURN } from "../../../src/shared/grpc/server/connection-gate.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { destinationAt } from "../../support/client/fake-streams.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { aSecureServer } from "../../support/identity/secure-server.ts";

/** The number of simultaneous connections. Most arrive in one event loop turn, and send data before being admitted. */
const AT_ONCE = 2 * MAX_ADMITTED_PER_TURN;

/**
 * Opens a Watch stream on a new connection.
 * @returns "welcome", or the message with which the stream ended
 */
function open(source: WatchSource, address: string, agentId: string): Promise<string> {
  const hello = { agentId, isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "1" };
  return new Promise((resolve) => {
    const stream = source.open(destinationAt(address), hello, {
      welcome: () => resolve("welcome"),
      update: () => undefined,
      heartbeat: () => undefined,
      drain: () => undefined,
      end: ({ message }) => resolve(message),
    });
    onTestFinished(() => stream.close());
  });
}

/** Opens `AT_ONCE` streams concurrently, and returns the set of their outcomes. */
async function openAll(
  address: string,
  settings: ControlPlaneAccessSettings,
): Promise<Set<string>> {
  const source = grpcWatchSource(openControlPlaneAccess(settings, systemClock, quietLog));
  const opened = Array.from({ length: AT_ONCE }, (_, i) => open(source, address, `agent-${i}`));
  return new Set(await Promise.all(opened));
}

/** The first byte of a TLS connection: the record type of a handshake. */
const HANDSHAKE = 0x16;

/**
 * Opens a stream to a server that closes each connection with `end`.
 * @returns the stream's error message, and the number of diagnostic TLS handshakes by the client. Other connections are
 * not counted, because grpc-js retries on a slow machine.
 */
async function tryOnce(
  end: (socket: Socket) => void,
): Promise<{ message: string; diagnoses: number }> {
  let diagnoses = 0;
  const server = createServer((socket) => {
    socket.once("data", (bytes: Buffer) => {
      if (bytes[0] === HANDSHAKE) diagnoses++;
      end(socket);
    });
  });
  const { address } = await serveLocally(server);
  const message = await open(grpcWatchSource(), address, "agent");
  return { message, diagnoses };
}

test("the server serves all connections of a burst", async () => {
  const { address } = await aSecureServer({});
  expect(await openAll(address, {})).toEqual(new Set(["welcome"]));
});

test("the server serves all connections of a burst over TLS", async () => {
  const ca = new TestCa(scratchFolder());
  const { address } = await aSecureServer({ tls: ca.issue() });
  expect(await openAll(address, { ca: ca.path })).toEqual(new Set(["welcome"]));
});

test("clients that reset while their connections are queued do not block other clients", async () => {
  const { address } = await aSecureServer({});
  const port = Number(address.slice(address.lastIndexOf(":") + 1));
  for (let i = 0; i < AT_ONCE; i++) {
    const socket = connect(port, "127.0.0.1", () => socket.resetAndDestroy());
  }
  expect(await openAll(address, {})).toEqual(new Set(["welcome"]));
});

test("a client does not connect again to diagnose a connection reset", async () => {
  const { message, diagnoses } = await tryOnce((socket) => socket.resetAndDestroy());
  expect(message).toContain("ECONNRESET");
  expect(diagnoses).toBe(0);
});

test("a client connects once more to diagnose why a server closed the connection without a response", async () => {
  const { diagnoses } = await tryOnce((socket) => socket.end());
  expect(diagnoses).toBe(1);
});
