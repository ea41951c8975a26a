import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { PROPERTY_SEED } from "../../support/harness/property-seed.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aKeyServer, aSigningKey, bearerHeader } from "../../support/identity/token-issuer.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aMesh } from "../../support/mesh/mesh.ts";
import { aPlainGateway } from "../../support/mesh/routed-gateway.ts";
import { aRoutedMesh, sendRoutedHttp1, sendRoutedHttp2 } from "../../support/mesh/routed-mesh.ts";

const ADMIN = [{ path: { prefix: "/admin" } }];
const NOBODY = { allow: [] };
const V1 = { version: "v1" };
const ROLLOUT = {
  namespace: "default",
  service: "app",
  to: new Map([["build", "2"]]),
  requestId: "",
  steps: [],
  sticky: "",
  stepTime: undefined,
  stepTimeout: undefined,
};

/** The paths that clients request. A generated rewrite removes the prefix `/via`. */
const PATHS = ["/open", "/admin/users", "/ADMIN", "/via/admin", "/via/open"];

/** One way for a request to get from the Route `edge` to the guarded service `app`. */
const arbitraryLayout = fc.record({
  protection: fc.constantFrom("guard", "guarded rule"),
  link: fc.constantFrom("backend", "mirror", "fallback"),
  hasSubset: fc.boolean(),
  hasRouteBetween: fc.boolean(),
  rewriter: fc.constantFrom("none", "edge", "app"),
});

type Layout = typeof arbitraryLayout extends fc.Arbitrary<infer Value> ? Value : never;

/** Few generated layouts let the service's own rules rewrite a request, so every seed includes this one. */
const OWN_REWRITE: Layout = {
  protection: "guard",
  link: "backend",
  hasSubset: false,
  hasRouteBetween: false,
  rewriter: "app",
};

function routesOf(layout: Layout, jwt: object): Record<string, object> {
  const rulesOf = (name: string, rule: object): object[] =>
    layout.rewriter === name
      ? [rule, { ...rule, matches: [{ path: { prefix: "/via" } }], rewrite: { prefix: "/" } }]
      : [rule];
  const app = { service: "app", ...(layout.hasSubset && { subset: V1 }) };
  const link = {
    backend: { backends: [app] },
    mirror: { backends: [{ service: "plain" }], mirror: app },
    fallback: {
      backends: [{ service: "plain", subset: { version: "none" }, weight: 10_000 }, app],
    },
  }[layout.link];
  const protection = [{ matches: ADMIN, jwt }];
  return {
    app:
      layout.protection === "guard"
        ? { guards: protection, rules: rulesOf("app", {}) }
        : { rules: protection },
    between: { rules: [link] },
    edge: {
      rules: rulesOf(
        "edge",
        layout.hasRouteBetween ? { backends: [{ service: "between" }] } : link,
      ),
    },
  };
}

/** Predicts the path at which `app` would receive a request, without using the routing code. */
function pathAtApp(layout: Layout, path: string): string {
  const followsRulesOfApp = layout.link !== "mirror" && !layout.hasSubset;
  const isRewritten =
    layout.rewriter === "edge" ||
    (layout.rewriter === "app" && layout.protection === "guard" && followsRulesOfApp);
  return isRewritten ? path.replace(/^\/via/, "") : path;
}

const isProtected = (path: string): boolean => /^\/admin/i.test(path);

async function aGuardedMesh() {
  const mesh = await aRoutedMesh();
  await mesh.instance("v1-app", "app");
  await mesh.instance("v1-plain", "plain");
  return { mesh, atApp: () => mesh.seen.filter(({ id }) => id === "v1-app") };
}

test("no request reaches a guarded path without its guard, and all other requests arrive", async () => {
  const key = await aSigningKey("k1");
  const keys = await aKeyServer([key.jwk]);
  onTestFinished(keys.stop);
  const jwt = { ...keys.jwt, claimHeaders: { "x-user": "sub" } };
  const token = bearerHeader(await key.sign({ sub: "ann" }));
  const { mesh, atApp } = await aGuardedMesh();
  const subscribe = ["edge", "between", "app", "plain"];
  for (const name of ["edge", "between"])
    await mesh.route({ rules: [{ backends: [{ service: "app" }] }] }, name);
  const gateway = await aPlainGateway(mesh.address, { subscribe });
  const agent = await anAgent(mesh.address, JSON.stringify({ subscribe }));
  const library = await aMesh(mesh.address, { subscribe });
  type Send = (path: string, headers: Record<string, string>) => Promise<{ status: number }>;
  const clients: Record<string, Send> = {
    gateway: (path, headers) => sendRoutedHttp1(gateway.address, path, { host: "a.test", headers }),
    agent: (path, headers) =>
      sendRoutedHttp2(agent.listenAddress, path, { host: "edge.weir", headers }),
    async library(path, headers) {
      const response = await library.fetch(`http://edge.weir${path}`, { headers });
      await response.text();
      return response;
    },
  };
  // A client mirrors only to services that it knows, so each client first calls `app`.
  for (const send of Object.values(clients)) await send("/", {});
  mesh.seen.length = 0;
  const expected: string[] = [];
  const arrivals = (): string[] =>
    atApp().map(({ path, headers }) => `${headers["x-case"]} at ${path} as ${headers["x-user"]}`);
  const cases = fc.tuple(arbitraryLayout, fc.constantFrom(...Object.entries(clients)));
  const samples = await fc.sample<[Layout, [string, Send]]>(cases, {
    seed: PROPERTY_SEED,
    numRuns: 30,
    plugins: [fc.unbiased()],
    examples: [[OWN_REWRITE, ["gateway", clients["gateway"] as Send]]],
  });
  for (const [i, [layout, [client, send]]] of samples.entries()) {
    if (i === samples.length / 2) await mesh.api.rollouts.startRollout(ROLLOUT);
    await Promise.all(
      Object.entries(routesOf(layout, jwt)).map(([name, spec]) => mesh.route(spec, name)),
    );
    for (const [path, hasToken] of [false, true].flatMap((has) =>
      PATHS.map((one) => [one, has] as const),
    )) {
      const label = JSON.stringify({ i, ...layout, client, path, hasToken });
      const arrival = pathAtApp(layout, path);
      // The library cannot run filters, and a guarded rule rejects other spellings of its path.
      const canPass = client !== "library" && (layout.protection === "guard" || path !== "/ADMIN");
      const isAdmitted = !isProtected(arrival) || (hasToken && canPass);
      if (isAdmitted)
        expected.push(`${label} at ${arrival} as ${isProtected(arrival) ? "ann" : undefined}`);
      const { status } = await send(path, {
        "x-case": label,
        "x-user": "forged",
        ...(hasToken && token),
      });
      expect(status === 200, `${label}: ${status}`).toBe(isAdmitted || layout.link === "mirror");
    }
    await waitUntil("the mirrored requests", () => atApp().length >= expected.length);
    expect(arrivals().sort()).toEqual(expected.sort());
  }
});

test("guards cover rewritten hosts and unnormalised paths, and an exception survives a rewrite", async () => {
  const { mesh, atApp } = await aGuardedMesh();
  const at = (prefix: string) => [{ path: { prefix } }];
  const guards = [
    { matches: [...ADMIN, { host: "inner.test" }], except: at("/logo"), networks: NOBODY },
  ];
  await mesh.route(
    { guards, rules: [{ matches: at("/logo"), rewrite: { path: "/admin/logo" } }] },
    "app",
  );
  const [whole, pinned] = [[{ service: "app" }], [{ service: "app", subset: V1 }]];
  const rewrite = { host: "inner.test" };
  const rules = [
    { matches: at("/whole"), rewrite, backends: whole },
    { matches: at("/pinned"), rewrite, backends: pinned },
    { matches: at("/logo"), backends: whole },
    { backends: pinned },
  ];
  await mesh.route({ rules }, "edge");
  const { listenAddress: address } = await anAgent(mesh.address);
  const statuses: number[] = [];
  for (const path of ["/whole", "/pinned", "/open/../admin", "/admin/../open", "/logo"])
    statuses.push((await sendRoutedHttp1(address, path, { host: "edge.weir" })).status);
  expect(statuses).toEqual([403, 403, 403, 200, 200]);
  expect(atApp().map(({ path }) => path)).toEqual(["/open", "/admin/logo"]);
});
