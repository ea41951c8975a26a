import { expect, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startLoadLoop } from "../../support/load/start-load.ts";
import { countResults, sendRoutedHttp1 } from "../../support/mesh/routed-mesh.ts";
import { startControlPlane, waitUntilSettled } from "../harness/control-plane.ts";
import { installEnvoy } from "../harness/envoy-binary.ts";
import { installProgramsOrSkip } from "../harness/needs.ts";
import { Registrar } from "../harness/registrar.ts";
import { buildRunOutcome } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { startEnvoy } from "../harness/xds-clients.ts";
import { applyRoutes, startVersionInstance } from "../routes/versions.ts";

const v = (version: string) => ({ subset: { version } });
const at = (prefix: string, rule: object) => ({ matches: [{ path: { prefix } }], ...rule });
const toNew = (match: object) => ({ matches: [match], backends: [v("v2")] });

const RULES = [
  toNew({ headers: { "x-beta": { regex: "y.*" }, "x-old": { present: false } } }),
  toNew({ method: "PUT", query: { beta: "1" } }),
  toNew({ host: "*.beta.example" }),
  toNew({ path: { regex: "/r/[0-9]+" } }),
  at("/old", {
    rewrite: { prefix: "/", host: "inner.example" },
    requestHeaders: { set: { "x-set": "100%" } },
    responseHeaders: { add: { "x-route": "old" } },
  }),
  at("/whole", { rewrite: { path: "/one" } }),
  { matches: [{ path: { regex: "/group/(.*)" } }], rewrite: { path: "/in/$1" } },
  { matches: [{ path: { regex: "/gone/(.*)" } }], redirect: { path: "/to/$1" } },
  at("/moved", { redirect: { prefix: "/old", status: 308 } }),
  at("/abort", { fault: { abort: { status: 418 } } }),
  at("/carts", { backends: [{ service: "carts" }], timeout: "10s" }),
  at("/retried", {
    backends: [v("v3"), v("v1")],
    retries: { attempts: 10, on: [500] },
    mirror: { service: "carts" },
  }),
];

test("Envoy follows a service's route rules, and no request fails while a rule change adds an Envoy cluster", async (context) => {
  await installProgramsOrSkip(context, installEnvoy);
  await Stage.run(() => undefined, scenario);
});

async function scenario(stage: Stage) {
  const plane = await startControlPlane(stage, { settleAfter: "1s" });
  await waitUntilSettled(plane);
  const orders = new Registrar(stage, plane, "orders");
  for (const name of ["v1", "v2"]) await orders.register(await startVersionInstance(stage, name));
  await orders.register(await startVersionInstance(stage, "v3", { failedShare: 0.5 }));
  await new Registrar(stage, plane, "carts").register(await startVersionInstance(stage, "carts"));
  const apply = (rules: object[]) =>
    applyRoutes(stage, plane.address, { orders: { backends: [v("v1")], rules } });
  await apply(RULES);
  const listen = `127.0.0.1:${await freePort()}`;
  await startEnvoy(stage, plane, JSON.stringify({ gateway: "edge", listen, rules_of: "orders" }));
  const ask = (path: string, asked = {}) => sendRoutedHttp1(listen, path, asked);
  const body = async (path: string, asked = {}) => (await ask(path, asked)).body;
  const seen = async (path: string) =>
    JSON.parse(`${(await ask(path, { headers: { "x-set": "a" } })).headers["x-seen"]}`);

  expect(await countResults(9, () => body("/"))).toEqual({ v1: 9 });
  expect(await body("/", { headers: { "x-beta": "yes" } })).toBe("v2");
  expect(await body("/", { headers: { "x-beta": "yes", "x-old": "1" } })).toBe("v1");
  expect([await body("/?beta=1", { method: "PUT" }), await body("/?beta=1")]).toEqual(["v2", "v1"]);
  expect(await body("/", { host: "a.beta.example:80" })).toBe("v2");
  expect([await body("/r/7?q"), await body("/r/7x"), await body("/carts")]).toEqual([
    "v2",
    "v1",
    "carts",
  ]);
  expect(await seen("/old/7?q")).toMatchObject({
    url: "/7?q",
    headers: { host: "inner.example", "x-set": "100%" },
  });
  expect([
    (await seen("/old")).url,
    (await seen("/older")).url,
    (await seen("/whole/7?q")).url,
  ]).toEqual(["/", "/older", "/one?q"]);
  expect((await ask("/old")).headers["x-route"]).toBe("old");
  expect(await ask("/moved/1")).toMatchObject({
    status: 308,
    headers: { location: "http://orders.weir/old/1" },
  });
  expect((await seen("/group/a/b?q")).url).toBe("/in/a/b?q");
  expect((await ask("/gone/a")).headers["location"]).toBe("http://orders.weir/to/a");
  expect((await ask("/abort")).status).toBe(418);
  expect(await countResults(30, async () => `${(await ask("/retried")).status}`)).toEqual({
    200: 30,
  });

  // Envoy cannot follow the rules of a service to which it forwards, so it must not misdeliver their requests.
  const tenant = { matches: [{ headers: { "x-tenant": "a" } }], backends: [v("carts")] };
  await applyRoutes(stage, plane.address, { carts: { rules: [tenant] } });
  const carts = async (name: string) =>
    (await ask("/carts", { headers: { "x-tenant": name } })).status;
  await waitUntil(async () => expect(await carts("a")).toBe(503));
  expect(await carts("b")).toBe(200);
  expect(await body("/", { headers: { "x-tenant": "a" } })).toBe("v1");

  const guard = { networks: { allow: ["127.0.0.1"] } };
  await apply([
    at("/admin", guard),
    { matches: [{ path: { prefix: "/own" }, caller: "a" }], ...guard },
    at("/$a+b", guard),
    { matches: [{ path: { exact: "/keys" } }, { host: "admin.example" }], ...guard },
    // This expression is close to Envoy's size limit, which ignoring case must not exceed.
    { matches: [{ path: { regex: `/users/[^/]+/[a-z]+/.*|/${"ks".repeat(24)}` } }], ...guard },
  ]);
  const closed = [
    "/admin/a",
    "/a/../admin",
    "/%61dmin",
    "/own",
    "/ADMIN",
    "/keys/",
    "/keys/a/..",
    "/$a%2Bb",
    "/USERS/7/A/b",
  ];
  for (const path of closed) expect((await ask(path)).status, path).toBe(503);
  expect((await ask("/", { host: "admin.example.:80" })).status).toBe(503);
  for (const path of ["/a%20b", "/a%2Cb", "/Administer", "/keys/a", "/.well-known", "/Users/7"])
    expect((await ask(path)).status, path).toBe(200);

  const load = startLoadLoop({ pauseMs: 0, lanes: 4 }, () => body("/"));
  for (let i = 0; i < 6; i++) await apply([{ name: `n${i}`, backends: [v(i % 2 ? "v1" : "v2")] }]);
  expect([...new Set(await load.finish())].sort()).toEqual(["v1", "v2"]);
  return buildRunOutcome("envoy-routes", {}, []);
}
