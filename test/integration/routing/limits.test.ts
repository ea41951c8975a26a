import { createServer, type ServerResponse } from "node:http";
import { expect, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { aPlainGateway } from "../../support/mesh/routed-gateway.ts";
import { aRoutedMesh, sendRoutedHttp1, sendRoutedHttp2 } from "../../support/mesh/routed-mesh.ts";

const ONCE = { rates: [{ name: "once", perSecond: 0.001, matches: [{ path: { prefix: "/a" } }] }] };

test("an agent rejects HTTP and gRPC requests over a rate limit", async () => {
  const mesh = await aRoutedMesh();
  await mesh.instance("v1");
  const flags = { stateDir: scratchFolder() };
  const agent = await anAgent(mesh.address, "subscribe: [orders]", flags);
  await sendRoutedHttp1(agent.listenAddress, "/");
  await mesh.route(ONCE, "orders", "Limits");
  expect((await sendRoutedHttp1(agent.listenAddress, "/a")).status).toBe(200);
  expect(await sendRoutedHttp1(agent.listenAddress, "/a")).toMatchObject({
    status: 429,
    headers: { "x-weir-reason": "RL", "retry-after": expect.stringMatching(/^\d+$/) },
    body: expect.stringContaining('the limit "once" allows 0.001 requests a second'),
  });
  const call = { method: "POST", headers: { "content-type": "application/grpc" } };
  expect((await sendRoutedHttp2(agent.listenAddress, "/a/B", call)).headers).toMatchObject({
    "grpc-status": "8",
    "grpc-retry-pushback-ms": expect.stringMatching(/^\d+$/),
  });
  expect((await sendRoutedHttp1(agent.listenAddress, "/b")).status).toBe(200);
  expect(await (await fetch(`http://${agent.adminAddress}/metrics`)).text()).toContain(
    'weir_agent_limited_total{service="default/orders",limit="once"} 2',
  );
  await agent.stop();
  const { listenAddress } = await anAgent(
    `127.0.0.1:${await freePort()}`,
    "subscribe: [orders]",
    flags,
  );
  await sendRoutedHttp1(listenAddress, "/a");
  expect((await sendRoutedHttp1(listenAddress, "/a")).status).toBe(429);
});

test("a route to another service does not bypass that service's rate limit", async () => {
  const mesh = await aRoutedMesh();
  await mesh.instance("v1");
  const { listenAddress } = await anAgent(mesh.address);
  await mesh.route(ONCE, "orders", "Limits");
  await mesh.route({ rules: [{ backends: [{ service: "orders" }] }] }, "front");
  const ask = async () =>
    (await sendRoutedHttp1(listenAddress, "/a", { host: "front.weir" })).status;
  expect([await ask(), await ask()]).toEqual([200, 429]);
});

test("an inbound listener applies its service's concurrency limit, and queues requests", async () => {
  const mesh = await aRoutedMesh();
  const held: ServerResponse[] = [];
  const program = createServer(({ url }, response) =>
    url === "/" ? response.end() : held.push(response),
  );
  const { port } = await serveLocally(program);
  const inbound = `127.0.0.1:${await freePort()}`;
  const settings = {
    drainDeadline: "0s",
    instances: [{ service: "orders", id: "a", port, inbound }],
  };
  const agent = await anAgent(mesh.address, JSON.stringify(settings));
  await mesh.route({ concurrency: { max: 1, queue: 1, wait: "60s" } }, "orders", "Limits");
  const metrics = async () => {
    await sendRoutedHttp1(inbound, "/");
    return (await fetch(`http://${agent.adminAddress}/metrics`)).text();
  };
  await waitUntil(async () => expect(await metrics()).toContain('limit="(concurrency)"'), {
    intervalMs: 200,
  });

  const answers = [1, 2, 3].map(() => sendRoutedHttp1(inbound, "/held"));
  expect(await Promise.race(answers)).toMatchObject({
    status: 429,
    headers: { "x-weir-reason": "RL" },
  });
  for (const count of [1, 2]) {
    await waitUntil(() => expect(held.length).toBe(count));
    held.at(-1)?.end();
  }
  expect((await Promise.all(answers)).map(({ status }) => status).sort()).toEqual([200, 200, 429]);
});

test("instances apply a per-IP rate limit to each client of a gateway separately", async () => {
  const mesh = await aRoutedMesh();
  const { port } = await aServer((_, response) => response.end());
  const inbound = `127.0.0.1:${await freePort()}`;
  const instances = [{ service: "orders", id: "a", port, inbound, probe: { none: true } }];
  await anAgent(mesh.address, JSON.stringify({ drainDeadline: "0s", instances }));
  await mesh.route({ rules: [{ backends: [{ service: "orders" }] }] }, "edge");
  await mesh.route(ONCE, "edge", "Limits");
  const rates = [{ name: "each", perSecond: 0.001, per: "ip", at: "instances" }];
  await mesh.route({ rates }, "orders", "Limits");
  const { address } = await aPlainGateway(mesh.address, { trustForwardedFor: ["127.0.0.1"] });
  const visit = async (client: string, path = "/", ask = sendRoutedHttp1) => {
    const unmarked = ask === sendRoutedHttp1 ? { connection: "close, x-weir-public" } : {};
    const asked = { host: "shop.example", headers: { "x-forwarded-for": client, ...unmarked } };
    const { status, body } = await ask(address, path, asked);
    return `${status} ${body}`;
  };
  const refusal = "429 Error 429 (RL).\n";
  await waitUntil(async () => expect(await visit("192.0.2.1")).toBe(refusal));
  expect(await visit("192.0.2.1", "/", sendRoutedHttp2)).toBe(refusal);
  expect([await visit("192.0.2.2", "/a"), await visit("192.0.2.3", "/a")]).toEqual([
    "200 ",
    refusal,
  ]);
}, 30_000);
