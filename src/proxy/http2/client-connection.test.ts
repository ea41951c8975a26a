import { Socket } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { encodeFrame, type Http2Frame } from "../../../test/support/proxy/http2-frames.ts";
import { AdmissionQueues } from "../../shared/listener/admission.ts";
import type { Exchange } from "../exchange.ts";
import { EndpointPools } from "../relay/endpoint-pools.ts";
import { encodeLiteralField } from "./block-builder.ts";
import { Http2ClientConnection } from "./client-connection.ts";
import {
  CLIENT_PREFACE,
  DATA,
  END_HEADERS,
  END_STREAM,
  HEADERS,
  PING,
  PUSH_PROMISE,
  RST_STREAM,
  WINDOW_UPDATE,
} from "./frames.ts";

/** A client that sends requests and never reads. */
class DeafClient extends Socket {
  keepAliveDelayMs = 0;

  override _write(): void {}

  override setKeepAlive(isEnabled?: unknown, delayMs = 0): this {
    this.keepAliveDelayMs = isEnabled === true ? delayMs : 0;
    return this;
  }

  say(frames: readonly Http2Frame[]): void {
    this.emit("data", Buffer.concat(frames.map(encodeFrame)));
  }
}

function connect() {
  const exchanges: Exchange[] = [];
  const pools = new EndpointPools();
  const client = new DeafClient();
  const context = {
    handler: {
      handle: (exchange: Exchange) => void exchanges.push(exchange),
      protocolOf: async () => undefined,
    },
    pools,
    admission: new AdmissionQueues(),
    scheme: "http" as const,
    tokens: undefined,
    isStopping: false,
    maxIdleMs: 75_000,
    speakHttp2: () => {},
    openTunnel: () => {},
  };
  const connection = new Http2ClientConnection(context, client, CLIENT_PREFACE);
  onTestFinished(() => {
    client.destroy();
    pools.destroy();
  });
  return { client, connection, exchanges };
}

function request(id: number, method = "GET", path = "/"): Http2Frame {
  const fields = { ":method": method, ":scheme": "http", ":path": path, ":authority": "a.weir" };
  const payload = Buffer.concat(
    Object.entries(fields).map(([name, value]) => encodeLiteralField(name, value)),
  );
  return { type: HEADERS, flags: END_HEADERS | END_STREAM, id, payload };
}

/** A frame that causes a protocol error, which closes the connection. */
const FAULT: Http2Frame = { type: PUSH_PROMISE, flags: 0, id: 1, payload: Buffer.alloc(4) };

test("the connection is closed if too many responses are queued for a client that does not read", async () => {
  const { client } = connect();
  for (let id = 1; id < 400_000 && client.writable; id += 200) {
    // The path is invalid, so the agent itself responds, with headers only.
    client.say(Array.from({ length: 100 }, (_, at) => request(id + 2 * at, "HEAD", "no path")));
    await turn();
  }
  expect(client.writable).toBe(false);
  expect(client.writableLength).toBeLessThan(5 * 1024 * 1024);
});

test("bytes after a protocol error are not parsed as requests", () => {
  const { client, exchanges } = connect();
  client.say([request(1)]);
  expect(exchanges).toHaveLength(1);
  client.say([FAULT]);
  client.say([request(3)]);
  expect(exchanges).toHaveLength(1);
});

test("a closing connection is destroyed if its client never reads the last frames", () => {
  const { client, connection } = connect();
  client.say([FAULT]);
  expect(client.destroyed).toBe(false);
  for (let seconds = 0; seconds <= 300; seconds++) connection.waited(1_000);
  expect(client.destroyed).toBe(true);
});

test("TCP keep-alive is enabled on client connections, to detect dead machines", () => {
  expect(connect().client.keepAliveDelayMs).toBe(30_000);
});

/** The frames that grpc-go sends for each received message, to size its flow-control windows. */
const SIZING: readonly Http2Frame[] = [
  { type: WINDOW_UPDATE, flags: 0, id: 0, payload: Buffer.from([0, 0, 0, 1]) },
  { type: PING, flags: 0, id: 0, payload: Buffer.alloc(8) },
];

test.each([
  { what: "sends messages", sent: 1, received: 0, isOpen: true },
  { what: "receives messages", sent: 0, received: 1, isOpen: true },
  { what: "carries nothing", sent: 0, received: 0, isOpen: false },
])(
  "pings count as a flood only without data (many pings, and a stream that $what; connection stays open: $isOpen)",
  ({ sent, received, isOpen }) => {
    const { client, connection } = connect();
    client.say([{ ...request(1, "POST"), flags: END_HEADERS }]);
    const stream = connection.streams.get(1);
    const message = Buffer.alloc(1);
    for (let count = 0; count < 12_000 && client.writable; count++) {
      stream?.data(message, 0, received, false);
      client.say(
        sent === 0 ? SIZING : [{ type: DATA, flags: 0, id: 1, payload: message }, ...SIZING],
      );
    }
    expect(client.writable).toBe(isOpen);
  },
);

test("a client that cancels thousands of calls at once keeps its other streams", async () => {
  const { client, connection, exchanges } = connect();
  const ids = Array.from({ length: 3_000 }, (_, at) => 3 + 2 * at);
  client.say([1, ...ids].map((id) => request(id)));
  client.say(
    ids.map((id) => ({ type: RST_STREAM, flags: 0, id, payload: Buffer.from([0, 0, 0, 8]) })),
  );
  expect([...connection.streams.values()].map(({ id }) => id)).toEqual([1]);
  expect(client.writable).toBe(true);
  // The client has received a GOAWAY, so this new stream is ignored.
  client.say([request(9_001)]);
  while (connection.admission.streams.stats.waiting > 0) await turn();
  expect(exchanges).toHaveLength(3_001);
});

test("a drained connection stays open until the client has been silent for five seconds", async () => {
  const { client, connection } = connect();
  Object.assign(client, {
    _write: (_bytes: Buffer, _encoding: string, done: () => void) => done(),
    _final: (done: () => void) => done(),
  });
  const acknowledgement = { type: PING, flags: 1, id: 0, payload: Buffer.alloc(8) };
  connection.drain();
  for (let i = 0; i < 2; i++) {
    client.say([acknowledgement]);
    await turn();
    connection.waited(4_000);
  }
  expect([client.writableFinished, client.destroyed]).toEqual([true, false]);
  connection.waited(1_000);
  expect(client.destroyed).toBe(true);
});
