import { once } from "node:events";
import { createServer } from "node:http";
import {
  connect as connectHttp2,
  createServer as createHttp2Server,
  type ServerHttp2Stream,
} from "node:http2";
import { connect, createServer as createTcpServer, type Server, type Socket } from "node:net";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { Agent } from "undici";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { MeshDispatcher } from "../../../src/apps/library/io/http/mesh-dispatcher.ts";
import { UpstreamPools } from "../../../src/apps/library/io/http/upstream-pools.ts";
import type { AttemptListener, Exchange, ExchangeHandler } from "../../../src/proxy/exchange.ts";
import { EndpointPools } from "../../../src/proxy/relay/endpoint-pools.ts";
import { halfCloseClock, MAX_HALF_CLOSE_MS } from "../../../src/proxy/relay/half-close.ts";
import { openInboundListener } from "../../../src/proxy/relay/inbound-listener.ts";
import { InboundRequestHandler } from "../../../src/proxy/request/inbound-path.ts";
import { AccessLog } from "../../../src/proxy/telemetry/access-log.ts";
import type { Protocol } from "../../../src/shared/core/instance.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import {
  closeReasonOf,
  type MeteredConnection,
} from "../../../src/telemetry/core/connection-meter.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startBusyServer } from "../../support/proxy/busy-server.ts";
import { anInstance } from "../../support/registry/builders.ts";

type Caller = "http1" | "http2" | "grpc" | "tcp" | "library";

const MODULE = { http1: "http", http2: "http2", grpc: "http2", tcp: "net" } as const;
const HTTP_PAIRS = (["http1", "http2", "library"] as const).flatMap((caller) =>
  (["http1", "http2"] as const).map((protocol) => ({ caller, protocol })),
);
const TCP_PAIR = { caller: "tcp", protocol: "tcp" } as const;
const LARGE = "x".repeat(300_000);
const NEVER_MS = 600_000;
const ORIGIN = "http://orders.weir";
const ignore = (): void => {};

/** Other systems may refuse a connection when the backlog is full. */
const backlogTest = test.runIf(process.platform === "linux");

/** Collects exchanges, so that a test makes their attempts itself. */
class ManualHandler implements ExchangeHandler {
  readonly #arrived: Exchange[] = [];
  handle(exchange: Exchange): void {
    this.#arrived.push(exchange);
  }
  async protocolOf(): Promise<undefined> {}
  next(): Promise<Exchange> {
    return waitUntil("a request arrives", () => this.#arrived.shift());
  }
}

interface AttemptOptions extends Partial<AttemptListener> {
  readonly connectTimeoutMs?: number;
  readonly handshakeTimeoutMs?: number;
  readonly timeoutMs?: number;
}

/** Resolves with a description of how the attempt ended. */
function attempt(
  exchange: Exchange,
  protocol: Protocol,
  port: number,
  options: AttemptOptions = {},
): Promise<string> {
  const target = {
    address: { kind: "ip", value: "127.0.0.1" },
    port,
    protocol,
    key: `${port}`,
  } as const;
  const limits = {
    connectTimeoutMs: NEVER_MS,
    idleTimeoutMs: NEVER_MS,
    maxConnectionsPerEndpoint: 1,
    ...options,
  };
  const route = { path: exchange.path, strippedPrefix: "" };
  const events: string[] = [];
  return new Promise((resolve) =>
    exchange.attempt(target, limits, route, options.timeoutMs ?? NEVER_MS, {
      wantsReport: false,
      reported: ignore,
      responseBegan: ignore,
      connectTimedOut: () => events.push("timeout"),
      attemptEnded: (end) =>
        resolve([...events, end, exchange.isSent ? "sent" : "unsent"].join(" ")),
      ...options,
    }),
  );
}

async function serve(server: Server): Promise<number> {
  return (await serveLocally(server)).port;
}

/** Serves one request at a time, and responds with `status` after `release`. */
async function heldServer(protocol: Protocol, status = 200) {
  const paths: unknown[] = [];
  const { promise, resolve: release } = Promise.withResolvers<void>();
  const server: Server =
    protocol === "http1"
      ? createServer()
      : createHttp2Server({ settings: { maxConcurrentStreams: 1 } });
  server.on("request", (request, response) => {
    paths.push(request.url);
    Promise.all([promise, text(request)]).then(
      () => response.writeHead(status).end(`status ${status}`),
      ignore,
    );
  });
  return { port: await serve(server), paths, release };
}

/** Opens a proxy port, and returns a function that connects to it. */
async function openPort(handler: ExchangeHandler, isTcp = false): Promise<() => Socket> {
  const pools = new EndpointPools();
  const listener = await openInboundListener(
    {
      listen: "127.0.0.1:0",
      service: serviceKey("default", "orders"),
      isTcp,
      handler,
      isStrict: () => false,
    },
    { pools, admission: new AdmissionQueues() },
  );
  onTestFinished(async () => {
    await listener.stop(0);
    pools.destroy();
  });
  return () => connect(Number(listener.address.split(":")[1]), "127.0.0.1").on("error", ignore);
}

function openLibrary(handler: ExchangeHandler): MeshDispatcher {
  const dispatcher = new MeshDispatcher({
    handler,
    pools: new UpstreamPools(),
    identity: "",
    elsewhere: new Agent(),
  });
  onTestFinished(() => dispatcher.cut());
  return dispatcher;
}

type Send = (path: string, body?: string) => { response: Promise<string>; leave(): void };

async function clientOf(caller: Caller, handler: ExchangeHandler): Promise<Send> {
  if (caller === "library") {
    const library = openLibrary(handler);
    return (path, body = "") => {
      const abort = new AbortController();
      const sent = library.request({
        origin: ORIGIN,
        path,
        method: "POST",
        body: body && Readable.from([body]),
        signal: abort.signal,
      });
      return {
        response: sent.then((one) => one.body.text()).catch(String),
        leave: () => abort.abort(),
      };
    };
  }
  const dial = await openPort(handler, caller === "tcp");
  return (path, body = "") => {
    const socket = dial();
    let input: Readable = socket;
    if (caller === "tcp") socket.end(body);
    else if (caller === "http1")
      socket.write(
        `POST ${path} HTTP/1.0\r\nhost: orders\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
      );
    else {
      const session = connectHttp2(ORIGIN, { createConnection: () => socket }).on("error", ignore);
      const type = caller === "grpc" ? "application/grpc" : "text/plain";
      input = session.request({ ":path": path, ":method": "POST", "content-type": type }).end(body);
    }
    return { response: text(input).catch(String), leave: () => socket.destroy() };
  };
}

async function untilHalfCloseIsLate(): Promise<void> {
  const mark = halfCloseClock.mark();
  await waitUntil("a half-close is late", () => halfCloseClock.msSince(mark) > MAX_HALF_CLOSE_MS);
}

describe.each(HTTP_PAIRS)("from $caller to $protocol", ({ caller, protocol }) => {
  test("a queued request is not sent after its caller has left", async () => {
    const handler = new ManualHandler();
    const send = await clientOf(caller, handler);
    const { port, paths, release } = await heldServer(protocol);
    send("/first");
    const first = attempt(await handler.next(), protocol, port);
    await waitUntil(() => expect(paths).toEqual(["/first"]));
    const { leave } = send("/pay");
    const queued = await handler.next();
    const ended = attempt(queued, protocol, port);
    if (caller === "http1") await untilHalfCloseIsLate();
    expect(queued.hasLeft).toBe(false);
    leave();
    expect([await ended, queued.hasLeft]).toEqual(["client-gone unsent", true]);
    release();
    expect(await first).toBe("responded sent");
    expect(await attempt(queued, protocol, port)).toBe("client-gone unsent");
    send("/last");
    await attempt(await handler.next(), protocol, port);
    expect(paths).toEqual(["/first", "/last"]);
  });

  test("a dropped response is replaced by that of the next attempt", async () => {
    const handler = new ManualHandler();
    const { response } = (await clientOf(caller, handler))("/", "body");
    const [bad, good] = [await heldServer(protocol, 500), await heldServer(protocol)];
    bad.release();
    good.release();
    const exchange = await handler.next();
    const options = { dropsResponse: (status: number) => status === 500 };
    expect(await attempt(exchange, protocol, bad.port, options)).toBe("refused sent");
    expect(await attempt(exchange, protocol, good.port, options)).toBe("responded sent");
    expect([(await response).match(/status \d+/g), exchange.isUploaded]).toEqual([
      ["status 200"],
      true,
    ]);
  });
});

backlogTest.each([...HTTP_PAIRS, TCP_PAIR])(
  "from $caller to $protocol, a connect timeout differs from a refusal, and a large upload survives both",
  async ({ caller, protocol }) => {
    const handler = new ManualHandler();
    const { response } = (await clientOf(caller, handler))("/", LARGE);
    const exchange = await handler.next();
    const { port, resume } = await startBusyServer(MODULE[protocol]);
    const closedPort = await freePort();
    expect(await attempt(exchange, protocol, closedPort)).toBe("connect-failed unsent");
    // First the connection's timer expires, and then the request's.
    for (const options of [{ handshakeTimeoutMs: 30 }, { timeoutMs: 30 }])
      expect(await attempt(exchange, protocol, port, options)).toBe(
        "timeout connect-failed unsent",
      );
    expect(exchange.canReplay).toBe(true);
    resume();
    expect(await attempt(exchange, protocol, port)).toBe("responded sent");
    expect(await response).toContain("300000 bytes");
  },
);

backlogTest.each(["http1", "grpc", "tcp"] as const)(
  "an inbound %s port keeps connecting to an application whose backlog is full",
  async (protocol) => {
    const { port, resume } = await startBusyServer(MODULE[protocol]);
    const instance = anInstance({ ports: [{ name: "main", port, protocol }] });
    const program = { key: "default/orders/o-1", instance, defaults: undefined, probe: undefined };
    const accessLog = new AccessLog(
      { debug: ignore, info: ignore, warn: ignore, error: ignore },
      "all",
    );
    const handler = new InboundRequestHandler(program, {
      clock: systemClock,
      accessLog,
      connectTimeoutMs: 50,
    });
    const attempts = vi.spyOn(handler, "attempt");
    const { response } = (await clientOf(protocol, handler))("/", LARGE);
    await waitUntil("it has tried four times", () => attempts.mock.calls.length >= 4);
    handler.setConnectTimeout(1_000);
    resume();
    expect(await response).toContain("300000 bytes");
    await waitUntil(() => expect(handler.inFlight).toBe(0));
  },
);

test("the queued requests of a lost HTTP/2 connection do not take the streams that its other requests free", async () => {
  const handler = new ManualHandler();
  const socket = (await openPort(handler))();
  const session = connectHttp2(ORIGIN, { createConnection: () => socket }).on("error", ignore);
  const { port, paths } = await heldServer("http2");
  const ends: Promise<string>[] = [];
  for (const path of ["/first", "/second"]) {
    session.request({ ":path": path }).on("error", ignore);
    ends.push(attempt(await handler.next(), "http2", port));
  }
  await waitUntil(() => expect(paths).toEqual(["/first"]));
  socket.destroy();
  expect(await Promise.all(ends)).toEqual(["client-gone sent", "client-gone unsent"]);
});

test("a client that half-closes right after its request has not left, however long it waits", async () => {
  const handler = new ManualHandler();
  (await openPort(handler))().end("GET / HTTP/1.1\r\nhost: orders\r\n\r\n");
  const exchange = await handler.next();
  await untilHalfCloseIsLate();
  expect([exchange.seemsAbandoned, exchange.hasLeft]).toEqual([true, false]);
});

test("an inbound port allows for the delay with which the caller's agent forwards a half-close", async () => {
  const handler = new ManualHandler();
  const socket = (await openPort(handler))();
  socket.write("GET / HTTP/1.1\r\nhost: orders\r\nx-forwarded-proto: http\r\n\r\n");
  const exchange = await handler.next();
  await untilHalfCloseIsLate();
  socket.end();
  await waitUntil("the half-close arrives", () => exchange.seemsAbandoned);
  const { port, paths } = await heldServer("http1");
  void attempt(exchange, "http1", port, { ownReport: vi.fn() });
  await waitUntil(() => expect(paths).toEqual(["/"]));
});

test.each([
  { bytes: "", close: "end", end: "client-gone unsent", received: [] },
  { bytes: "pay", close: "resetAndDestroy", end: "client-gone unsent", received: [] },
  { bytes: "log line", close: "end", end: "responded sent", received: ["log line"] },
] as const)(
  "a waiting TCP client that sends '$bytes' and later calls $close ends as $end",
  async (row) => {
    const handler = new ManualHandler();
    const socket = (await openPort(handler, true))();
    const received: string[] = [];
    const port = await serve(
      createTcpServer((one) => one.on("data", (part) => received.push(String(part)))),
    );
    socket.write(row.bytes);
    const exchange = await handler.next();
    await untilHalfCloseIsLate();
    socket[row.close]();
    if (row.received.length === 0) await waitUntil("the client has left", () => exchange.hasLeft);
    expect([await attempt(exchange, "tcp", port), received]).toEqual([row.end, row.received]);
  },
);

test.each([
  TCP_PAIR,
  { caller: "http1", protocol: "http1" },
  { caller: "http1", protocol: "http2" },
  { caller: "library", protocol: "http1" },
] as const)(
  "a revoked connection from $caller to $protocol is closed by the mesh",
  async ({ caller, protocol }) => {
    const upgrade = "connection: upgrade\r\nupgrade: websocket\r\n\r\n";
    const port = await serve(
      protocol === "http2"
        ? createHttp2Server({ settings: { enableConnectProtocol: true } }).on(
            "stream",
            (stream: ServerHttp2Stream) => stream.on("error", ignore).respond(),
          )
        : createTcpServer((one) =>
            one
              .on("error", ignore)
              .once("data", () => one.write(`HTTP/1.1 101 Switching\r\n${upgrade}`)),
          ),
    );
    const handler = new ManualHandler();
    const open = async (): Promise<Readable> => {
      const options = { origin: ORIGIN, path: "/" };
      if (caller === "library") return (await openLibrary(handler).upgrade(options)).socket;
      const socket = (await openPort(handler, caller === "tcp"))();
      socket.write(`GET / HTTP/1.1\r\nhost: orders\r\nsec-websocket-key: a2V5\r\n${upgrade}`);
      await once(socket, "data");
      return socket;
    };
    const opening = open();
    const exchange = await handler.next();
    const meter = Promise.withResolvers<MeteredConnection>();
    const ended = attempt(exchange, protocol, port, { connectionOpened: meter.resolve });
    const socket = await opening;
    exchange.revoke?.("the primary has returned");
    expect(await ended).toBe(caller === "tcp" ? "client-gone sent" : "responded sent");
    expect(closeReasonOf(await meter.promise, 0)).toBe("mesh");
    await waitUntil("the client's socket is closed", () => socket.destroyed);
  },
);
