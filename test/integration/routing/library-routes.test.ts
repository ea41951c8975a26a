import { setImmediate } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aMesh } from "../../support/mesh/mesh.ts";
import { aRoutedMesh, countResults } from "../../support/mesh/routed-mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { startGrpcEchoServers } from "../../support/proxy/echo-server.ts";

const v = (version: string, weight = 1) => ({ subset: { version }, weight });
const at = (prefix: string, rule: object) => ({ matches: [{ path: { prefix } }], ...rule });
const BETA = { matches: [{ headers: { "x-beta": "yes" } }], backends: [v("v2")] };
const beta = { headers: { "x-beta": "yes" } };

describe.each(["http1", "http2"] as const)("fetch to %s instances", (protocol) => {
  test("the library's fetch follows a service's route rules", async () => {
    const mesh = await aRoutedMesh(protocol);
    for (const id of ["v1", "v2"]) await mesh.instance(id);
    const library = await aMesh(mesh.address, { subscribe: ["orders"] });
    await mesh.route({
      backends: [v("v1")],
      rules: [
        BETA,
        at("/old", {
          rewrite: { prefix: "/new", host: "inner.example" },
          requestHeaders: { set: { "x-set": "b" }, remove: ["x-gone"] },
          responseHeaders: { add: { "x-route": "old" }, remove: ["server"] },
        }),
        at("/moved", { redirect: { prefix: "/old" } }),
        at("/retried", { retries: { attempts: 2, on: [503] } }),
        at("/abort", { fault: { abort: { status: 418 } } }),
        at("/copied", { mirror: { subset: { version: "v2" } } }),
      ],
    });
    const ask = (path: string, init = {}) => library.fetch(`http://orders.weir${path}`, init);
    expect(await countResults(5, async () => (await ask("/")).text())).toEqual({ v1: 5 });
    expect(await countResults(5, async () => (await ask("/", beta)).text())).toEqual({ v2: 5 });

    const changed = await ask("/moved/1", { headers: { "X-Set": "a", "x-gone": "a" } });
    expect([changed.headers.get("x-route"), changed.headers.get("server")]).toEqual(["old", null]);
    const seen = mesh.seen.at(-1);
    expect(seen).toMatchObject({ path: "/new/1", headers: { "x-set": "b" } });
    expect(seen?.headers[":authority"] ?? seen?.headers.host).toBe("inner.example");
    expect(seen?.headers["x-gone"]).toBeUndefined();

    const aborted = await ask("/abort");
    expect([aborted.status, await aborted.text()]).toEqual([
      418,
      "the rule rule-5 injects this fault\n",
    ]);

    mesh.seen.length = 0;
    mesh.statuses = [503, 503];
    expect(await (await ask("/retried", { method: "POST", body: "one" })).text()).toBe("v1");
    expect(mesh.seen.map(({ body }) => body)).toEqual(["one", "one", "one"]);
    [mesh.statuses, mesh.headers] = [[503], { "retry-after": "3600" }];
    expect((await ask("/retried")).status).toBe(503);

    expect(await (await ask("/copied", { method: "POST", body: "two" })).text()).toBe("v1");
    await waitUntil(() =>
      expect(mesh.seen.find(({ id }) => id === "v2")).toMatchObject({
        body: "two",
        headers: { "x-weir-shadow": "true" },
      }),
    );
  });

  test("a stream that is retried in the middle of its upload arrives whole", async () => {
    const mesh = await aRoutedMesh(protocol);
    await mesh.instance("v1");
    const library = await aMesh(mesh.address, { subscribe: ["orders"] });
    await mesh.route({ rules: [{ retries: { attempts: 2, on: [503] } }] });
    mesh.statuses = [503, 503];
    let sent = "";
    async function* body() {
      for (let i = 0; i < 50 || mesh.statuses.length > 0; i++) {
        // The body must stay within the retry buffer, however long the attempts take.
        if (i < 5_000) {
          sent += `${i},`;
          yield Buffer.from(`${i},`);
        }
        await setImmediate();
      }
    }
    const init = { method: "POST", body: body(), duplex: "half" } as const;
    expect(await (await library.fetch("http://orders.weir/early", init)).text()).toBe("v1");
    expect(mesh.seen.map((one) => one.body)).toEqual([sent]);
  });
});

test("the library's pick applies route rules to the given request, and keeps a key on one version", async () => {
  const mesh = await aRoutedMesh();
  for (const id of ["v1", "v2"]) await mesh.instance(id);
  await mesh.instance("carts", "carts");
  const library = await aMesh(mesh.address, { subscribe: ["orders"] });
  const rules = [BETA, at("/carts", { backends: [{ service: "carts" }] })];
  await mesh.route({ backends: [v("v1"), v("v2")], sticky: "header:x-user", rules });
  const pick = async (options: object) => {
    using picked = await library.pick("orders", options);
    return picked.id;
  };
  expect(await pick({ request: { path: "/carts/1" } })).toBe("carts");
  expect(await countResults(9, () => pick({ request: beta }))).toEqual({ v2: 9 });
  expect(Object.values(await countResults(20, () => pick({ key: "ann" })))).toEqual([20]);
  expect(Object.keys(await countResults(20, (i) => pick({ key: `user-${i}` })))).toHaveLength(2);
});

test("the library's gRPC calls follow a service's route rules", async () => {
  const mesh = await aRoutedMesh();
  const servers = await startGrpcEchoServers("v1", "v2", "carts");
  for (const { name, port } of servers)
    await mesh.register(name, port, { version: name }, name === "carts" ? name : "orders", "grpc");
  await aMesh(mesh.address, { subscribe: ["orders"] });
  const asking = (value: string, rule: object) => ({
    matches: [{ grpc: { service: "weir.test.Echo", method: "Unary" }, headers: { "x-do": value } }],
    ...rule,
  });
  await mesh.route({
    backends: [v("v1")],
    rules: [
      BETA,
      asking("carts", { backends: [{ service: "carts" }], rewrite: { host: "carts.example" } }),
      asking("retry", { retries: { attempts: 2, on: [429] } }),
      asking("abort", { fault: { abort: { status: 404 } } }),
      asking("late", { fault: { delay: { duration: "1h" } }, timeout: "20ms" }),
      asking("flaky", {
        fault: { abort: { status: 503, percent: 3 } },
        retries: { attempts: 4, on: [503] },
      }),
      asking("hang", { attemptTimeout: "1s" }),
      asking("status", { backends: [{ status: 403 }] }),
    ],
  });
  const client = new EchoClient("weir:orders");
  const say = (action: string, request = "hello") =>
    client.say(request, { headers: { "x-do": action } });
  expect(await countResults(5, () => client.say("hello", beta))).toEqual({ v2: 5 });
  expect(await client.tally(5)).toEqual({ v1: 5 });
  expect([await say("carts"), servers[2].authority]).toEqual(["carts", "carts.example"]);
  expect(await say("status")).toMatch(/^14: .* status 403/);
  expect(await say("abort")).toBe("5: the rule rule-4 injects this fault");
  expect(await say("late")).toMatch(/^4: Deadline exceeded/);
  expect(servers[0].callCount).toBe(5);
  expect(await say("retry", "fail 8")).toBe("8: told to fail 8");
  expect(servers[0].callCount).toBe(8);
  expect(await countResults(150, () => say("flaky"))).toEqual({ v1: 150 });
  expect(await say("hang", "hold")).toBe("4: the attempt timed out");
  servers[1].kill();
  // The dead instance is still registered as healthy, so the rule opens no other version.
  await waitUntil(async () =>
    expect(await client.say("hello", beta)).toMatch(/^14: no connection/),
  );
  expect(await client.say("hello")).toBe("v1");
});
