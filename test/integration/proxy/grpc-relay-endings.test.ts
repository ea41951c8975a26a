import { once } from "node:events";
import { type ServerDuplexStream, type ServerUnaryCall, status } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { startTextServer } from "../../support/control-plane/text-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";
import { startHttp2Server } from "../../support/proxy/http2-programs.ts";
import { closedPort, type TestProxy } from "../../support/proxy/proxy.ts";
import { proxyEchoClient, startGrpcProxy } from "../../support/proxy/relayed-grpc.ts";

/** Tests load balancing, cancellation and failures of gRPC calls through the agent. */

const PATIENCE_MS = 20_000;

function nothingInFlight(proxy: TestProxy): Promise<unknown> {
  return waitUntil("nothing is in flight", () => proxy.path.inFlight === 0);
}

function sayOften(client: EchoClient, count: number, request = "hello"): Promise<string[]> {
  return Promise.all(Array.from({ length: count }, () => client.say(request)));
}

/** Starts a server that records its calls and never responds. */
async function silentServer() {
  const calls: (ServerUnaryCall<string, string> | ServerDuplexStream<string, string>)[] = [];
  const server = await startTextServer({
    unary: (call) => void calls.push(call),
    bidi: (call) => {
      calls.push(call);
      call.on("error", () => undefined);
      call.resume();
    },
  });
  return { ...server, calls };
}

test("an expired deadline ends the call at the client and at the service", async () => {
  const server = await silentServer();
  const proxy = await startGrpcProxy([server]);
  // The client has no timer of its own. On a busy machine, it would fire so early that the call counts as cancelled.
  const options = { deadlineMs: Number.POSITIVE_INFINITY, headers: { "grpc-timeout": "2S" } };
  expect(await proxyEchoClient(proxy).say("hello", options)).toMatch(/^4: /);
  await nothingInFlight(proxy);
  await waitUntil("the service gives up", () => server.calls[0]?.cancelled);
  expect(proxy.service.stats).toMatchObject({ failed: 1, cancelled: 0 });
});

test("a gRPC client receives UNIMPLEMENTED when the service responds with a plain 404", async () => {
  const { port } = await startHttp2Server((_request, response) => {
    response.writeHead(404).end();
  });
  const proxy = await startGrpcProxy([{ port }]);
  expect(await proxyEchoClient(proxy).say()).toMatch(/^12: /);
  await nothingInFlight(proxy);
  expect(proxy.service.stats).toMatchObject({ succeeded: 0, failed: 1 });
});

test("a unary call that the client cancels is cancelled at the service", async () => {
  const server = await silentServer();
  const proxy = await startGrpcProxy([server]);
  const answer = new Promise<string>((resolve) => {
    const call = proxyEchoClient(proxy).start("hello", resolve);
    void waitUntil("it arrived", () => server.calls.length === 1, { timeoutMs: PATIENCE_MS }).then(
      () => call.cancel(),
    );
  });
  expect(await answer).toMatch(/^1: /);
  await waitUntil("the service hears it", () => server.calls[0]?.cancelled);
  await nothingInFlight(proxy);
  expect(proxy.service.stats).toMatchObject({ failed: 0, cancelled: 1 });
});

test("a stream that the client cancels is cancelled at the service", async () => {
  const server = await silentServer();
  const proxy = await startGrpcProxy([server]);
  const call = proxyEchoClient(proxy).bidi();
  call.on("error", () => undefined);
  call.write("hello");
  await waitUntil("it arrived", () => server.calls.length === 1);
  call.cancel();
  await waitUntil("the service hears it", () => server.calls[0]?.cancelled);
  await nothingInFlight(proxy);
});

test("the calls of a client that disconnects are cancelled at the service", async () => {
  const server = await silentServer();
  const proxy = await startGrpcProxy([server]);
  const client = proxyEchoClient(proxy);
  const call = client.bidi();
  call.on("error", () => undefined);
  call.write("hello");
  await waitUntil("it arrived", () => server.calls.length === 1);
  call.cancel();
  client.client.close();
  await waitUntil("the service hears it", () => server.calls[0]?.cancelled);
  await nothingInFlight(proxy);
});

test("calls to an endpoint that refuses connections go to another one", async () => {
  const [a] = await startGrpcEchoServers("a");
  const proxy = await startGrpcProxy([{ port: await closedPort() }, a]);
  const answers = await sayOften(proxyEchoClient(proxy), 20);
  expect(answers).toEqual(answers.map(() => "a"));
});

test("if all endpoints refuse connections, the gRPC error names the endpoint that was tried", async () => {
  const proxy = await startGrpcProxy([{ port: await closedPort() }]);
  const answer = await proxyEchoClient(proxy).say();
  expect(answer).toMatch(/^14: .*orders-0 at 127\.0\.0\.1:\d+.*Check that the instance runs/);
});

test("a call to a service without endpoints fails with UNAVAILABLE and the reason", async () => {
  const proxy = await startGrpcProxy([]);
  expect(await proxyEchoClient(proxy).say()).toBe(`14: 503: ${proxy.service.whyEmpty()}.`);
  await nothingInFlight(proxy);
});

test.each([
  { authority: "nobody.weir", says: "Service default/nobody is not known" },
  { authority: "127.0.0.1:80", says: 'No route for host "127.0.0.1:80"' },
])(
  "a call to the unroutable authority $authority fails with an explanation",
  async ({ authority, says }) => {
    const [a] = await startGrpcEchoServers("a");
    const client = proxyEchoClient(await startGrpcProxy([a]), {
      "grpc.default_authority": authority,
    });
    const answer = await client.say();
    expect(answer).toMatch(/^14: /);
    expect(answer).toContain(says);
  },
);

test("concurrent calls on one connection are spread evenly across all endpoints", async () => {
  const servers = await startGrpcEchoServers("a", "b", "c", "d");
  const proxy = await startGrpcProxy(servers);
  const answers = sayOften(proxyEchoClient(proxy), 100, "hold");
  const held = () => servers.map(({ heldCount }) => heldCount);
  await waitUntil("all have arrived", () => held().reduce((a, b) => a + b) === 100);
  expect(held()).toEqual([25, 25, 25, 25]);
  for (const server of servers) server.release();
  expect((await answers).toSorted()).toEqual(
    servers.flatMap(({ name }) => Array.from({ length: 25 }, () => name)),
  );
  await nothingInFlight(proxy);
});

test("no call fails before, during or after a server's graceful shutdown", async () => {
  const held: (() => void)[] = [];
  const leaving = await startTextServer({
    unary: ({ request }, reply) => {
      if (request === "hold") held.push(() => reply(null, "held"));
      else reply(null, "leaving");
    },
  });
  const [staying] = await startGrpcEchoServers("staying");
  const proxy = await startGrpcProxy([leaving, staying]);
  const client = proxyEchoClient(proxy);
  const slow = sayOften(client, 10, "hold");
  await waitUntil("calls are under way", () => held.length + staying.heldCount === 10);
  const quick: Promise<string[]>[] = [];
  const gone = new Promise<unknown>((resolve) => leaving.server.tryShutdown(resolve));
  for (let round = 0; round < 20; round++) {
    quick.push(sayOften(client, 10));
    await new Promise(setImmediate);
  }
  const answers = (await Promise.all(quick)).flat();
  expect(answers.filter((answer) => !["leaving", "staying"].includes(answer))).toEqual([]);
  for (const answer of held) answer();
  staying.release();
  expect((await slow).toSorted()).toEqual([
    ...Array.from({ length: 5 }, () => "held"),
    ...Array.from({ length: 5 }, () => "staying"),
  ]);
  expect(await gone).toBeUndefined();
});

test("when an endpoint dies, its in-flight calls fail and later calls go to another endpoint", async () => {
  const [a, b] = await startGrpcEchoServers("a", "b");
  const proxy = await startGrpcProxy([a, b]);
  const client = proxyEchoClient(proxy);
  const held = sayOften(client, 2, "hold");
  await waitUntil("both are asked", () => a.heldCount === 1 && b.heldCount === 1);
  a.kill();
  // The agent must not retry the call to the killed instance, which may have executed that call.
  const { length } = await sayOften(client, 20).then((all) => all.filter((one) => one === "b"));
  expect(length).toBe(20);
  b.release();
  const [broken, whole] = (await held).toSorted();
  expect(broken).toMatch(/^14: .*orders-0/);
  expect(whole).toBe("b");
  await nothingInFlight(proxy);
});

test("a stream whose endpoint dies ends with UNAVAILABLE instead of OK", async () => {
  const [a] = await startGrpcEchoServers("a");
  const proxy = await startGrpcProxy([a]);
  const call = proxyEchoClient(proxy).serverStream("hold");
  expect(await once(call, "data")).toEqual(["a 1"]);
  a.kill();
  const [error] = (await once(call, "error")) as [{ code: status }];
  expect(error.code).toBe(status.UNAVAILABLE);
  await nothingInFlight(proxy);
});
