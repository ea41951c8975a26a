import { describe, expect, test } from "vitest";
import { DEFAULT_SETTINGS } from "../../../src/apps/control-plane/rollouts/core/rollout-spec.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import {
  aRoutedMesh,
  countResults,
  type RoutedRequestOptions,
  sendRoutedHttp1,
  sendRoutedHttp2,
} from "../../support/mesh/routed-mesh.ts";

const v = (version: string, weight = 1) => ({ subset: { version }, weight });

const WAYS = [
  ["an HTTP/1.1 client", "http1"],
  ["an HTTP/1.1 client", "http2"],
  ["an HTTP/2 client", "http1"],
  ["an HTTP/2 client", "http2"],
] as const;

async function aMeshFor(client: string, protocol: "http1" | "http2") {
  const mesh = await aRoutedMesh(protocol);
  const instances = { v1: await mesh.instance("v1"), v2: await mesh.instance("v2") };
  const { listenAddress, adminAddress } = await anAgent(mesh.address);
  const send = client.includes("1.1") ? sendRoutedHttp1 : sendRoutedHttp2;
  const ask = (path: string, asked?: RoutedRequestOptions) => send(listenAddress, path, asked);
  await ask("/");
  mesh.seen.length = 0;
  const bodies = async (count: number, asked?: RoutedRequestOptions) =>
    countResults(count, async () => (await ask("/", asked)).body);
  const metrics = async () => (await fetch(`http://${adminAddress}/metrics`)).text();
  return { mesh, instances, ask, bodies, metrics };
}

describe.each(WAYS)("%s to %s instances", (client, protocol) => {
  test("rules select the subset, and rewrite the path, the host, and request and response headers", async () => {
    const { mesh, ask, bodies } = await aMeshFor(client, protocol);
    await mesh.route({
      backends: [v("v1")],
      rules: [
        { matches: [{ headers: { "X-Beta": "yes" } }], backends: [v("v2")] },
        {
          matches: [{ path: { prefix: "/old" } }],
          rewrite: { prefix: "/new", host: "inner.example" },
          requestHeaders: { set: { "X-Set": "b" }, add: { "x-add": "b" }, remove: ["X-Gone"] },
          responseHeaders: { set: { "x-route": "old" }, remove: ["server"] },
        },
      ],
    });
    expect(await bodies(6)).toEqual({ v1: 6 });
    expect(await bodies(6, { headers: { "x-beta": "yes" } })).toEqual({ v2: 6 });

    const headers = { "x-set": "a", "x-add": "a", "x-gone": "a" };
    const answer = await ask("/old/7?q=1", { headers });
    const seen = mesh.seen.at(-1);
    expect(seen).toMatchObject({ path: "/new/7?q=1", headers: { "x-set": "b", "x-add": "a, b" } });
    expect(seen?.headers[":authority"] ?? seen?.headers.host).toBe("inner.example");
    expect(seen?.headers["x-gone"]).toBeUndefined();
    expect(answer.headers).toMatchObject({ "x-route": "old", "x-kept": "1" });
    expect(answer.headers["server"]).toBeUndefined();
  });

  test("a rule can redirect a request, or retry it with the same body on a given status [full]", async () => {
    const { mesh, ask } = await aMeshFor(client, protocol);
    await mesh.route({
      rules: [
        { matches: [{ path: { prefix: "/a" } }], redirect: { prefix: "/b", status: 308 } },
        { retries: { attempts: 2, on: [503] } },
      ],
    });
    expect(await ask("/a/1?q")).toMatchObject({
      status: 308,
      headers: { location: "http://orders.weir/b/1?q" },
    });
    mesh.statuses = [503, 503];
    expect((await ask("/", { method: "POST", body: "one" })).status).toBe(200);
    expect(mesh.seen.map(({ body }) => body)).toEqual(["one", "one", "one"]);
    mesh.statuses = [503, 503, 503, 500];
    expect(await ask("/")).toMatchObject({ status: 503, headers: { server: "test" } });
    expect((await ask("/")).status).toBe(500);
  });

  test("a retry waits for Retry-After, unless another instance is left or the timeout is too short [full]", async () => {
    const { mesh, ask } = await aMeshFor(client, protocol);
    const retries = { attempts: 2, on: [429] };
    const alone = { matches: [{ path: { prefix: "/alone" } }], backends: [v("v1")], retries };
    await mesh.route({ rules: [alone, { retries }] });
    mesh.headers = { "Retry-After": "3600" };
    mesh.statuses = [429];
    expect((await ask("/")).status).toBe(200);
    mesh.statuses = [429, 429];
    expect(await ask("/")).toMatchObject({ status: 429, headers: { "retry-after": "3600" } });
    mesh.statuses = [429];
    expect((await ask("/alone")).status).toBe(429);
    expect(mesh.seen).toHaveLength(5);
    mesh.headers = { "Retry-After": "1" };
    mesh.statuses = [429];
    const beganAtMs = performance.now();
    expect((await ask("/alone")).status).toBe(200);
    expect(performance.now() - beganAtMs).toBeGreaterThan(990);
  });

  test("a mirror receives a copy marked with x-weir-shadow, and does not delay the client [full]", async () => {
    const { mesh, ask, metrics } = await aMeshFor(client, protocol);
    await mesh.route({ rules: [{ backends: [v("v1")], mirror: { subset: { version: "v2" } } }] });
    expect((await ask("/x", { method: "POST", body: "one" })).body).toBe("v1");
    const copies = () => mesh.seen.filter(({ id }) => id === "v2");
    await waitUntil(() =>
      expect(copies()).toMatchObject([
        { method: "POST", path: "/x", body: "one", headers: { "x-weir-shadow": "true" } },
      ]),
    );
    expect((await ask("/long", { method: "POST", body: "x".repeat(200_000) })).body).toBe("v1");
    await ask("/y");
    await waitUntil(() => expect(copies().map(({ path }) => path)).toEqual(["/x", "/y"]));
    expect(await metrics()).toContain('weir_agent_dropped_total{kind="mirrored_request"} 1\n');
    await mesh.route({ rules: [{ backends: [v("v1")], mirror: { subset: { version: "v3" } } }] });
    await ask("/z");
    expect(await metrics()).toContain('weir_agent_dropped_total{kind="mirrored_request"} 2\n');
  });

  test("a rule's retries and timeouts apply to injected faults [full]", async () => {
    const { mesh, ask } = await aMeshFor(client, protocol);
    const at = (prefix: string, rule: object) => ({ matches: [{ path: { prefix } }], ...rule });
    const some = { abort: { status: 503, percent: 8 } };
    await mesh.route({
      rules: [
        at("/abort", { fault: { abort: { status: 418 } } }),
        at("/retried", { fault: some, retries: { attempts: 10, on: [503] } }),
        at("/late", { fault: { delay: { duration: "1h" } }, timeout: "20ms" }),
        at("/slow", { fault: { delay: { duration: "5ms" } } }),
        at("/hangs", { attemptTimeout: "1s" }),
      ],
    });
    expect(await ask("/abort")).toMatchObject({ status: 418, headers: { "x-weir-reason": "FI" } });
    expect(await ask("/late")).toMatchObject({ status: 504, headers: { "x-weir-reason": "UT" } });
    expect(mesh.seen).toEqual([]);
    expect(await countResults(60, async () => `${(await ask("/retried")).status}`)).toEqual({
      200: 60,
    });
    await ask("/slow", { method: "POST", body: "kept" });
    expect(mesh.seen.at(-1)?.body).toBe("kept");
    mesh.statuses = [0];
    expect((await ask("/hangs")).status).toBe(200);
  });

  test('requests for a version without live instances go to another version, unless whenEmpty is "fail" [full]', async () => {
    const { mesh, instances, bodies, ask } = await aMeshFor(client, protocol);
    await mesh.route({ backends: [v("v1"), v("v3", 99)] });
    expect(await bodies(10)).toEqual({ v1: 10 });
    await mesh.route({ backends: [v("v1"), v("v2", 99)] });
    instances.v2.kill();
    expect(await bodies(10)).toEqual({ v1: 10 });
    await mesh.route({ backends: [v("v3")], whenEmpty: "fail" });
    expect(await ask("/")).toMatchObject({
      status: 503,
      body: expect.stringContaining("version=v3"),
    });
  });
});

test.each(["orders", "front"])(
  "a request stays in the subset that the Route of %s selects, whose last instance serves until its drain has a replacement",
  async (name) => {
    const { mesh, instances, ask } = await aMeshFor("an HTTP/1.1 client", "http1");
    await mesh.route({ rules: [{ backends: [{ service: "orders", ...v("v1") }] }] }, name);
    const order = () => ask("/", { host: `${name}.weir`, method: "POST", body: "one" });
    const lease = { namespace: "default", service: "orders", instanceId: "v1", registrationId: "" };
    const drain = (deadlineMs: number) => mesh.api.registry.drain({ lease, deadlineMs });
    await waitUntil(async () =>
      expect((await drain(0)).pending).toMatchObject([{ reason: "last-endpoint" }]),
    );
    expect((await order()).body).toBe("v1");
    const successor = await mesh.instance("v1-b");
    expect((await drain(30_000)).outcome).toBe("safe");
    expect((await order()).body).toBe("v1-b");
    instances.v1.kill();
    successor.kill();
    for (const instanceId of ["v1", "v1-b"])
      await mesh.api.registry.deregister({ lease: { ...lease, instanceId } });
    await waitUntil(async () =>
      expect(await order()).toMatchObject({
        status: 503,
        body: expect.stringContaining("version=v1"),
      }),
    );
    expect(mesh.seen.map(({ id }) => id)).toEqual(["v1", "v1-b"]);
  },
);

test("a service without instances can route its requests to other services, whose rules then apply [full]", async () => {
  const mesh = await aRoutedMesh();
  for (const id of ["v1", "v2"]) await mesh.instance(id);
  await mesh.instance("carts", "carts");
  await mesh.route({
    rules: [{ matches: [{ path: { prefix: "/new" } }], backends: [v("v2")] }],
    backends: [v("v1")],
  });
  const to = (service: string) => ({
    matches: [{ path: { prefix: `/${service}` } }],
    backends: [{ service }],
    rewrite: { prefix: "/" },
  });
  await mesh.route({ rules: [to("orders"), to("carts")] }, "api");
  const stateDir = scratchFolder();
  const settings = "routes: [{ pathPrefix: /api, service: api, stripPrefix: true }]";
  const answers = (address: string) =>
    Promise.all(
      ["/api/carts", "/api/orders/1", "/api/orders/new"].map(
        async (path) => (await sendRoutedHttp1(address, path, { host: "localhost" })).body,
      ),
    );
  const agent = await anAgent(mesh.address, settings, { stateDir });
  expect(await answers(agent.listenAddress)).toEqual(["carts", "v1", "v2"]);
  expect(mesh.seen.find(({ id }) => id === "v2")).toMatchObject({
    path: "/new",
    headers: { "x-forwarded-prefix": "/api/orders" },
  });
  await agent.stop();
  const alone = await anAgent(`127.0.0.1:${await freePort()}`, settings, { stateDir });
  expect(await answers(alone.listenAddress)).toEqual(["carts", "v1", "v2"]);
});

test("a rule's caller match uses the service that the calling agent hosts [full]", async () => {
  const mesh = await aRoutedMesh();
  for (const id of ["v1", "v2"]) await mesh.instance(id);
  await mesh.route({
    backends: [v("v1")],
    rules: [{ matches: [{ caller: "web" }], backends: [v("v2")] }],
  });
  const answerOf = async (service: string) => {
    const settings = `instances: [{ service: ${service}, id: a, port: 1, probe: { none: true } }]`;
    return (await sendRoutedHttp1((await anAgent(mesh.address, settings)).listenAddress, "/")).body;
  };
  expect([await answerOf("web"), await answerOf("shop")]).toEqual(["v2", "v1"]);
});

test("a sticky session stays on its instance until the weight of its version is zero [full]", async () => {
  const mesh = await aRoutedMesh();
  for (const id of ["v1", "v2"]) await mesh.instance(id);
  await mesh.route({ backends: [v("v2")] });
  const { listenAddress } = await anAgent(
    mesh.address,
    "policy: adaptive?session=header:x-session",
  );
  const headers = {
    "x-session": `${(await sendRoutedHttp1(listenAddress, "/")).headers["x-session"]}`,
  };
  const bodies = () =>
    countResults(10, async () => (await sendRoutedHttp1(listenAddress, "/", { headers })).body);
  await mesh.route({ backends: [v("v1", 99), v("v2")] });
  expect(await bodies()).toEqual({ v2: 10 });
  await mesh.route({ backends: [v("v1"), v("v2", 0)] });
  expect(await bodies()).toEqual({ v1: 10 });
});

test.each(WAYS)(
  "a visitor cookie keeps %s on the same version of a traffic split (%s instances) [full]",
  async (client, protocol) => {
    const mesh = await aRoutedMesh(protocol);
    for (const id of ["v1", "v2"]) await mesh.instance(id);
    await mesh.route({ backends: [v("v1"), v("v2")], sticky: "cookie:user" });
    const { listenAddress } = await anAgent(mesh.address);
    const ask = client === "an HTTP/2 client" ? sendRoutedHttp2 : sendRoutedHttp1;
    const page = await ask(listenAddress, "/");
    const [visitor] = `${page.headers["set-cookie"]}`.split(";");
    const bodies = await countResults(10, async (user) => {
      const headers = { cookie: `user=${user}; ${visitor}` };
      return (await ask(listenAddress, "/", { headers })).body;
    });
    expect(bodies).toEqual({ [page.body]: 10 });
  },
);

test("a sticky session stays on a retired version during the sessionDrain period [full]", async () => {
  const mesh = await aRoutedMesh();
  await mesh.instance("v1");
  const policy = "policy: adaptive?session=header:x-session&sessionDrain=1h";
  const { listenAddress } = await anAgent(mesh.address, policy);
  const headers = {
    "x-session": `${(await sendRoutedHttp1(listenAddress, "/")).headers["x-session"]}`,
  };
  const bodyOf = async (path: string, asked?: RoutedRequestOptions) =>
    (await sendRoutedHttp1(listenAddress, path, asked)).body;
  await mesh.instance("v2");
  await mesh.route({ rules: [{ matches: [{ path: { prefix: "/beta" } }], backends: [v("v2")] }] });
  await waitUntil(async () => expect(await bodyOf("/beta")).toBe("v2"));
  const versions = { to: { version: "v2" }, retired: [{ version: "v1" }] };
  const progress = { state: "promoted", step: 3, startedAtMs: 0, changedAtMs: Date.now() };
  await mesh.route({ ...DEFAULT_SETTINGS, ...versions, ...progress }, "orders", "Rollout");
  expect(await countResults(5, () => bodyOf("/", { headers }))).toEqual({ v1: 5 });
  expect(await countResults(5, () => bodyOf("/"))).toEqual({ v2: 5 });
  expect(await bodyOf("/beta", { headers })).toBe("v2");
});

test("the first POST reaches a fallback service even after a dozen dead instances of the main service", async () => {
  const mesh = await aRoutedMesh();
  for (let i = 0; i < 12; i++) await mesh.register(`dead-${i}`, await freePort(), {});
  await mesh.instance("spare", "fallback");
  const backends = [{ service: "orders" }, { service: "fallback", fallback: true }];
  await mesh.route({ rules: [{ backends }] });
  const { listenAddress } = await anAgent(mesh.address, "subscribe: [orders, fallback]");
  expect((await sendRoutedHttp1(listenAddress, "/", { method: "POST", body: "x" })).body).toBe(
    "spare",
  );
});

test("TCP connections use a top-level fallback only while the service has no instance [full]", async () => {
  const mesh = await aRoutedMesh();
  await mesh.instance("spare", "readonly");
  await mesh.route({ backends: [{ service: "orders" }, { service: "readonly", fallback: true }] });
  const listen = `127.0.0.1:${await freePort()}`;
  const tcp = `tcp: [{ listen: "${listen}", service: orders }]`;
  await anAgent(mesh.address, `subscribe: [orders, readonly]\n${tcp}`);
  const ask = async () => (await sendRoutedHttp1(listen, "/")).body;
  expect(await ask()).toBe("spare");
  await mesh.instance("main");
  await waitUntil(async () => expect(await ask()).toBe("main"));
});
