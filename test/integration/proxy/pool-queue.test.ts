import { expect, onTestFinished, test, vi } from "vitest";
import { ProxiedRequest } from "../../../src/proxy/request/proxied-request.ts";
import type { ServiceSettings } from "../../../src/proxy/upstream/upstream-service.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { waitUntilProxyIdle } from "../../support/proxy/nothing-left.ts";
import { endpointAtPort, startProxy, startServer } from "../../support/proxy/proxy.ts";
import {
  echoSocket,
  readUntilEnd,
  readUntilText,
  startTcpService,
} from "../../support/proxy/tcp-service.ts";
import { openTestTcpListener } from "../../support/proxy/tcp-test-listener.ts";

const ONE_CONNECTION = { maxConnectionsPerEndpoint: 1, connectTimeoutMs: 300, retryAttempts: 0 };

/** Starts a proxy whose only upstream connection is busy with a response until `finish` is called. */
async function aFullPool(settings: Partial<ServiceSettings>) {
  const held: (() => void)[] = [];
  const server = await startServer(({ url }, response) => {
    if (url !== "/held") return void response.end("served");
    response.writeHead(200, { "content-length": 2 }).write("a");
    held.push(() => response.end("b"));
  });
  const proxy = await startProxy([endpointAtPort("a", server.port)], {
    settings: { ...ONE_CONNECTION, ...settings },
  });
  const first = sendRequestTo(proxy, { path: "/held" });
  await waitUntil(() => expect(held).toHaveLength(1));
  const finish = async () => {
    held[0]?.();
    await first;
  };
  return { proxy, finish };
}

test("the connect timeout does not limit the wait for a free pooled connection", async () => {
  const { proxy, finish } = await aFullPool({});
  const waiting = sendRequestTo(proxy);
  const sinceMs = performance.now();
  await waitUntil("two connect timeouts have passed", () => performance.now() - sinceMs > 600);
  await finish();
  expect((await waiting).body).toBe("served");
  expect(proxy.service.stats).toMatchObject({ failed: 0, retries: 0 });
});

test.each([
  { limit: "its own timeout", settings: { requestTimeoutMs: 1_000 } },
  { limit: "an explicit connect timeout", settings: { limitsPoolWait: true } },
])(
  "a request that waits for a pooled connection is rejected after $limit, with an error that names the setting",
  async ({ settings }) => {
    const { proxy, finish } = await aFullPool(settings);
    const { status, headers, body } = await sendRequestTo(proxy);
    expect([status, headers["x-weir-reason"]]).toEqual([503, "UO"]);
    expect(body).toContain("pool.maxConnectionsPerEndpoint");
    await finish();
  },
);

test("requests that time out in the pool's queue are not reported as connect failures", async () => {
  const server = await startServer(() => undefined);
  const settings = { ...ONE_CONNECTION, maxConnectionsPerEndpoint: 4, requestTimeoutMs: 1_000 };
  const proxy = await startProxy([endpointAtPort("a", server.port)], { settings });
  const responses = await Promise.all(Array.from({ length: 40 }, () => sendRequestTo(proxy)));
  const bodies = responses.filter(({ status }) => status !== 504).map(({ body }) => body);
  for (const body of bodies) expect(body).toContain("all 4 connections to it are in use");
});

async function aFullTcpPool(
  priorities: readonly number[],
  settings: Partial<ServiceSettings> = {},
) {
  const services = await Promise.all(priorities.map(() => startTcpService(echoSocket)));
  const endpoints = services.map(({ port }, i) => ({
    ...endpointAtPort(`db-${i}`, port, undefined, "tcp"),
    priority: priorities[i] ?? 0,
  }));
  const proxy = await startProxy(endpoints, { settings: { ...ONE_CONNECTION, ...settings } });
  const listener = await openTestTcpListener(proxy);
  const open = (text: string) => {
    const socket = listener.open();
    socket.write(text);
    return socket;
  };
  const first = open("first");
  await readUntilText(first, "first");
  return { proxy, services, open, first };
}

test("a TCP connection waits for a primary instance at its connection limit, and does not go to the backup", async () => {
  const { proxy, services, open, first } = await aFullTcpPool([0, 1], { retryAttempts: 2 });
  const second = open("second");
  await waitUntil(() => expect(proxy.service.stats.inFlight).toBe(2));
  expect(services[0]?.acceptedCount).toBe(1);
  first.end();
  await readUntilText(second, "second");
  expect(services[1]?.acceptedCount).toBe(0);
  second.end();
  await waitUntilProxyIdle(proxy);
});

test("a TCP connection does not wait while another instance has capacity", async () => {
  const { services, open } = await aFullTcpPool([0, 0], { retryAttempts: 2 });
  await readUntilText(open("second"), "second");
  expect(services.map(({ acceptedCount }) => acceptedCount)).toEqual([1, 1]);
});

test("TCP connections that wait for an instance are reset when the instance is evicted", async () => {
  const { proxy, services, open } = await aFullTcpPool([0]);
  const rejected = readUntilEnd(open("second")).catch(String);
  await waitUntil(() => expect(proxy.service.stats.inFlight).toBe(2));
  const [load] = proxy.service.candidates;
  proxy.pools.cut((load && proxy.service.targetOf(load.endpoint, "tcp")?.key) ?? "", "evicted", 0);
  expect(await rejected).toContain("ECONNRESET");
  expect(services[0]?.acceptedCount).toBe(1);
});

test("a request can leave the queue of a draining endpoint before any of its timeouts", async () => {
  const mustLeave = vi.spyOn(ProxiedRequest.prototype, "mustLeaveQueue").mockReturnValue(true);
  onTestFinished(() => mustLeave.mockRestore());
  const { proxy, finish } = await aFullPool({ connectTimeoutMs: 1e6, requestTimeoutMs: 1e6 });
  const waiting = sendRequestTo(proxy);
  await waitUntil(() => expect(proxy.path.inFlight).toBe(2));
  proxy.retire("a");
  expect((await waiting).headers["x-weir-reason"]).toBe("UO");
  await finish();
});
