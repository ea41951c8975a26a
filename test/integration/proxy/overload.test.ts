import { once } from "node:events";
import { connect as connectHttp2, createServer, type Http2Session } from "node:http2";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import { SuspendedConnections } from "../../../src/shared/grpc/server/suspended-connections.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";
import { listen } from "../../../src/shared/listener/listen.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { endpointAtPort, sendRaw, startProxy, startServer } from "../../support/proxy/proxy.ts";

const REQUEST = "GET / HTTP/1.1\r\nhost: orders.weir\r\nconnection: close\r\n\r\n";

test("an overloaded port serves the connections in its accept queue before it closes", async () => {
  const admission = new AdmissionQueues();
  const options = { name: "requests", flag: "--listen", admission };
  const first = Promise.withResolvers<void>();
  const listener = await listen("127.0.0.1:0", options, (socket) => {
    socket.resume().end("served");
    first.resolve();
  });
  const replies = Array.from({ length: 100 }, () =>
    text(connect(splitHostPort(listener.bound))).catch(String),
  );
  await first.promise;
  admission.loop.overloaded();
  await listener.stop(20_000);
  expect(new Set(await Promise.all(replies))).toEqual(new Set(["served"]));
});

test.each([
  [{}, 6],
  [{ "x-weir-refused-by": "overload" }, 0],
])(
  "only 503s that do not signal overload count towards ejection (headers %o, failures counted: %d)",
  async (headers, count) => {
    const server = await startServer((_, response) => void response.writeHead(503, headers).end());
    const proxy = await startProxy([endpointAtPort("a", server.port)]);
    onTestFinished(async () => {
      await proxy.stop();
      await server.stop();
    });
    for (let i = 0; i < 6; i++) await sendRaw(proxy.port, REQUEST);
    expect(proxy.service.loadOf("a")?.failuresInARow).toBe(count);
    expect(proxy.service.stats.failed).toBe(6);
  },
);

test("an HTTP/2 connection with many waiting calls may open no new streams until the queue is empty", async () => {
  const received = vi.fn((stream) => stream.respond({ ":status": 200 }, { endStream: true }));
  const server = createServer().on("stream", received);
  const client = connectHttp2(`http://${(await serveLocally(server)).address}`);
  onTestFinished(() => client.destroy());
  const [[session]] = await Promise.all([once(server, "session"), once(client, "remoteSettings")]);
  const settings = vi.spyOn(session as Http2Session, "settings");
  const queue = { backlogMs: 600, stats: { waiting: 500, oldestWaitMs: 600, rejected: 0 } };
  const suspended = new SuspendedConnections(queue);
  for (let i = 0; i < 31; i++) suspended.count(session, 1);
  expect(settings).not.toHaveBeenCalled();

  suspended.count(session, 1);
  await once(client, "remoteSettings");
  const response = once(client.request(), "response");
  for (let i = 0; i < 2; i++) await new Promise((resolve) => client.ping(resolve));
  expect(received).not.toHaveBeenCalled();

  queue.stats.waiting = 0;
  expect((await response)[0][":status"]).toBe(200);
});
