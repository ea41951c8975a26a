import { readdirSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { HAS_IPV6 } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aKeyServer, aSigningKey, bearerHeader } from "../../support/identity/token-issuer.ts";
import { aMesh, aServer } from "../../support/mesh/mesh.ts";
import { aPlainGateway } from "../../support/mesh/routed-gateway.ts";
import {
  aRoutedMesh,
  type RoutedRequestOptions,
  sendRoutedHttp1,
  sendRoutedHttp2,
} from "../../support/mesh/routed-mesh.ts";

const HSTS = { "strict-transport-security": "max-age=60" };
const PAGE = "https://app.example.com";

const at = (prefix: string, rule: object) => ({
  matches: [{ path: { prefix } }],
  backends: [{ service: "orders" }],
  ...rule,
});

async function aSite(spec: object, settings: object = {}, protocol: "http1" | "http2" = "http1") {
  const mesh = await aRoutedMesh(protocol);
  await mesh.instance("v1");
  await mesh.route(spec, "edge");
  const gateway = await aPlainGateway(mesh.address, settings);
  const ask = (path: string, asked: RoutedRequestOptions = {}, client = sendRoutedHttp1) =>
    client(gateway.address, path, { host: "shop.example.com", ...asked });
  return { mesh, gateway, ask, last: () => mesh.seen.at(-1)?.headers ?? {} };
}

test("a gateway authenticates requests by JWT, and passes the claims to the backend as headers", async () => {
  const key = await aSigningKey("k1");
  const keys = await aKeyServer([key.jwk]);
  onTestFinished(keys.stop);
  const jwt = { ...keys.jwt, claimHeaders: { "x-user": "sub", "x-role": "role" } };
  const stateDir = scratchFolder();
  const { mesh, gateway, ask, last } = await aSite(
    { rules: [at("/api", { jwt }), at("/", {})] },
    { stateDir },
  );
  const forged = { "x-user": "root", x_user: "root", "x-role": "admin" };
  const as = async (sub: string) => ({
    headers: { ...bearerHeader(await key.sign({ sub })), ...forged },
  });
  const users = () => Object.entries(last()).filter(([name]) => name in forged);
  for (const client of [sendRoutedHttp1, sendRoutedHttp2]) {
    expect(await ask("/api", {}, client)).toMatchObject({
      status: 401,
      headers: { "www-authenticate": "Bearer" },
    });
    expect((await ask("/api", await as("ann"), client)).status).toBe(200);
    expect(users()).toEqual([["x-user", "ann"]]);
    await ask("/", { headers: forged }, client);
    expect(users()).toEqual([]);
  }
  const call = { method: "POST", headers: { "content-type": "application/grpc" } };
  expect((await ask("/api/Get", call, sendRoutedHttp2)).headers["grpc-status"]).toBe("16");

  await mesh.route(
    { rates: [{ name: "user", per: "claim:sub", perSecond: 0.001 }] },
    "edge",
    "Limits",
  );
  const statuses = [];
  for (const sub of ["ann", "ann", "bob"]) statuses.push((await ask("/api", await as(sub))).status);
  expect([...statuses, (await ask("/")).status, (await ask("/")).status]).toEqual([
    200, 429, 200, 200, 200,
  ]);

  await waitUntil(() =>
    expect(readdirSync(join(stateDir, "signing-keys")).join()).toMatch(/^\w+$/),
  );
  await gateway.stop();
  keys.stop();
  const { address } = await aPlainGateway(`127.0.0.1:${await freePort()}`, { stateDir });
  const again = async (asked: RoutedRequestOptions) =>
    (await sendRoutedHttp1(address, "/api", { host: "a", ...asked })).status;
  expect([await again({}), await again(await as("eve"))]).toEqual([401, 200]);
});

test("an external auth service authorizes each request before its body is forwarded", async () => {
  const externalAuth = { service: "login", path: "/auth?a=1", allowedResponseHeaders: ["X-User"] };
  const { mesh, ask, last } = await aSite({ rules: [at("/", { externalAuth })] });
  const questions: object[] = [];
  const login = await aServer(({ url, headers }, response) => {
    questions.push({ url, ...headers });
    if (headers.cookie === "s=broken") response.writeHead(500).end("the database at db-1 is down");
    else if (headers.cookie !== "a=1; s=ann")
      response.writeHead(302, { location: "/login" }).end("Log in.");
    else response.writeHead(202, { "x-user": "ann", "x-other": "1", "set-cookie": "s=new" }).end();
  });
  await mesh.register("login", login.port, {}, "login");
  const body = "x".repeat(300_000);
  for (const client of [sendRoutedHttp1, sendRoutedHttp2]) {
    const cookie = (client === sendRoutedHttp2 ? ["a=1", "s=ann"] : "a=1; s=ann") as string;
    const headers = { cookie, "x-user": "root", "x-forwarded-uri": "/open" };
    const answer = await ask("/a/../b?c", { method: "POST", headers, body }, client);
    expect(answer).toMatchObject({
      status: 200,
      headers: { "set-cookie": ["s=new"], "cache-control": "private" },
    });
    expect([last()["x-user"], last()["x-other"], mesh.seen.at(-1)?.body === body]).toEqual([
      "ann",
      undefined,
      true,
    ]);
    expect(questions.at(-1)).toMatchObject({
      url: "/auth?a=1",
      "x-forwarded-uri": "/b?c",
      "x-forwarded-method": "POST",
      "x-forwarded-for": "127.0.0.1",
    });
    expect(await ask("/", {}, client)).toMatchObject({
      status: 302,
      headers: { location: "/login" },
      body: "Log in.",
    });
    expect(await ask("/", { headers: { cookie: "s=broken" } }, client)).toMatchObject({
      status: 503,
      body: "Error 503 (UA).\n",
    });
  }
  await mesh.route({ rules: [{ externalAuth }] }, "login");
  expect((await ask("/", { headers: { cookie: "a=1; s=ann" } })).status).toBe(503);
  expect(mesh.seen).toHaveLength(2);
});

test.each(["http1", "http2"] as const)(
  "a body above maxBody gets a 413 and never fully reaches an %s instance",
  async (protocol) => {
    const { mesh, gateway, ask } = await aSite(
      { maxBody: "100kB", rules: [at("/", {})] },
      {},
      protocol,
    );
    const chunked = (length: number) =>
      new Promise((resolve, reject) => {
        const sent = request(
          `http://${gateway.address}`,
          { method: "POST", agent: false },
          (answer) => resolve(answer.resume().statusCode),
        );
        sent.on("error", reject).write("x".repeat(length - 1));
        sent.end("x");
      });
    const post = async (length: number, client: typeof sendRoutedHttp1) =>
      (await ask("/", { method: "POST", body: "x".repeat(length) }, client)).status;
    for (const [length, status] of [
      [100_000, 200],
      [100_001, 413],
    ] as const)
      expect([
        await post(length, sendRoutedHttp1),
        await chunked(length),
        await post(length, sendRoutedHttp2),
      ]).toEqual([status, status, status]);
    expect(mesh.seen.map(({ body }) => body.length)).toEqual([100_000, 100_000, 100_000]);
  },
);

test("every gateway response has the Route's headers, a request id and CORS headers", async () => {
  const { mesh, ask, last } = await aSite({
    requestId: true,
    responseHeaders: { set: HSTS, remove: ["server"] },
    cors: {
      allowOrigins: ["https://*.example.com"],
      allowMethods: ["PUT"],
      allowCredentials: true,
    },
    rules: [
      at("/office", { networks: { allow: ["127.0.0.0/8"], deny: ["127.0.0.1"] } }),
      at("/down", {
        backends: [{ service: "orders", subset: { version: "v0" } }],
        whenEmpty: "fail",
      }),
      {
        ...at("/", {}),
        matches: [{ method: "PUT", path: { prefix: "/b" } }, { path: { prefix: "/a" } }],
        networks: { allow: ["127.0.0.1"] },
      },
      { matches: [{ path: { exact: "/robots.txt" } }], response: { body: "Disallow: /ü" } },
    ],
  });
  const headers = { origin: PAGE, "x-request-id": "chosen" };
  const expected = {
    ...HSTS,
    "x-request-id": expect.stringMatching(/^[\da-f-]{36}$/),
    "access-control-allow-origin": PAGE,
  };
  for (const client of [sendRoutedHttp1, sendRoutedHttp2]) {
    const answer = await ask("/a", { headers }, client);
    expect(answer).toMatchObject({ status: 200, headers: expected });
    expect([last()["x-request-id"], answer.headers["server"]]).toEqual([
      answer.headers["x-request-id"],
      undefined,
    ]);
    expect(await ask("/down", { headers }, client)).toMatchObject({
      status: 503,
      headers: expected,
    });
    expect(await ask("/none", { headers }, client)).toMatchObject({
      status: 404,
      headers: expected,
    });
    expect(await ask("/robots.txt", { headers }, client)).toMatchObject({
      status: 200,
      headers: expected,
      body: "Disallow: /ü",
    });
    expect(await ask("/office", {}, client)).toMatchObject({ status: 403, headers: HSTS });
    expect(await ask("/a/..%2Fb", {}, client)).toMatchObject({ status: 400, headers: HSTS });
    const preflight = {
      method: "OPTIONS",
      headers: { origin: PAGE, "access-control-request-method": "PUT" },
    };
    expect(await ask("/b", preflight, client)).toMatchObject({
      status: 204,
      headers: { ...expected, "access-control-allow-methods": "PUT" },
    });
    const foreign = await ask("/a", { headers: { origin: `${PAGE}.example.org` } }, client);
    expect(foreign.headers).not.toHaveProperty("access-control-allow-origin");
  }
  await mesh.route({ rates: [{ name: "once", perSecond: 0.001 }] }, "edge", "Limits");
  await ask("/a");
  expect(await ask("/a", { headers })).toMatchObject({ status: 429, headers: expected });
});

test("a retry does not bypass the access filter of another backend service", async () => {
  const backends = [{ service: "orders", weight: 1_000_000 }, { service: "vault" }];
  const { mesh, ask } = await aSite({ rules: [{ backends, retries: { attempts: 1, on: [500] } }] });
  await mesh.instance("secret", "vault");
  await mesh.route({ rules: [{ networks: { allow: [] } }] }, "vault");
  await ask("/");
  mesh.statuses.push(500);
  expect((await ask("/")).body).toBe("v1");
  const library = await aMesh(mesh.address);
  expect((await library.fetch("http://vault.weir/")).status).toBe(503);
  await expect(library.pick("vault", { timeoutMs: 1 })).rejects.toThrow(/has a filter/);
});

test("a request must pass every guard that matches its path", async () => {
  const key = await aSigningKey("k1");
  const keys = await aKeyServer([key.jwk]);
  onTestFinished(keys.stop);
  const origin = "capacitor://localhost";
  const { ask, last } = await aSite({
    guards: [
      {
        except: [{ path: { prefix: "/open" } }],
        jwt: { ...keys.jwt, claimHeaders: { user: "sub" } },
      },
      { matches: [{ path: { prefix: "/admin" } }], networks: { allow: ["10.0.0.0/8"] } },
    ],
    rules: [
      at("/", {
        matches: [{ host: "shop.example.com" }],
        cors: { allowOrigins: [origin] },
        responseHeaders: { set: { vary: "accept" } },
      }),
    ],
  });
  const headers = bearerHeader(await key.sign());
  expect([
    await ask("/"),
    await ask("/admin", { headers }),
    await ask("/", { headers }),
  ]).toMatchObject([{ status: 401 }, { status: 403 }, { status: 200 }]);
  expect(last()["user"]).toBe("ann");
  expect(await ask("/open", { headers: { user: "root", origin } })).toMatchObject({
    status: 200,
    headers: { "access-control-allow-origin": origin, vary: "origin, accept" },
  });
  expect(last()["user"]).toBeUndefined();
  expect(
    (
      await ask("/", {
        method: "OPTIONS",
        headers: { origin, "access-control-request-method": "GET" },
      })
    ).status,
  ).toBe(204);
});

test("a Route's cache headers cannot make a response with a session cookie publicly cacheable", async () => {
  const { mesh, ask } = await aSite({
    responseHeaders: {
      set: {
        "cache-control": "public, max-age=60, s-maxage=600",
        "cdn-cache-control": "max-age=600",
      },
    },
    guards: [{ externalAuth: { service: "login" } }],
    rules: [
      at("/", {}),
      at("/fixed", { backends: undefined, response: {} }),
      at("/moved", { backends: undefined, redirect: { path: "/" } }),
    ],
  });
  const login = await aServer(({ headers }, response) =>
    response
      .writeHead(headers["x-forwarded-uri"] === "/denied" ? 302 : 200, { "set-cookie": "s=new" })
      .end(),
  );
  await mesh.register("login", login.port, {}, "login");
  for (const path of ["/", "/fixed", "/moved", "/denied"]) {
    const { headers } = await ask(path);
    const directives = String(headers["cache-control"])
      .split(", ")
      .filter((one) => one !== "max-age=60");
    expect([headers["set-cookie"], directives, headers["cdn-cache-control"]], path).toEqual([
      ["s=new"],
      ["private"],
      undefined,
    ]);
  }
});

test("error pages replace the gateway's own errors, and nothing else", async () => {
  const { mesh, ask } = await aSite({
    errorPages: [
      {
        matches: [{ host: "api.example.com" }],
        contentType: "application/json",
        body: "[{{status}}]",
      },
      { statuses: [400, 403, 404], body: "<p>Désolé: {{status}} {{reason}}" },
    ],
    rules: [at("/a", { maxBody: 1 }), at("/office", { networks: { allow: [] } })],
  });
  for (const client of [sendRoutedHttp1, sendRoutedHttp2]) {
    const bodyOf = async (path: string, asked: RoutedRequestOptions = {}): Promise<string> =>
      (await ask(path, asked, client)).body;
    expect(await ask("/none", {}, client)).toMatchObject({
      status: 404,
      body: "<p>Désolé: 404 NR",
      headers: { "content-type": "text/html; charset=utf-8", "cache-control": "no-store" },
    });
    expect([await bodyOf("/office"), await bodyOf("/a/..%2Fb")]).toEqual([
      "<p>Désolé: 403 AD",
      "<p>Désolé: 400 BR",
    ]);
    expect(await bodyOf("/none", { host: "api.example.com" })).toBe("[404]");
    expect(await bodyOf("/a", { method: "POST", body: "long" })).toBe("Error 413 (BR).\n");
    mesh.statuses.push(404);
    expect(await bodyOf("/a")).toBe("v1");
  }
  const call = { method: "POST", headers: { "content-type": "application/grpc" } };
  expect(await ask("/office", call, sendRoutedHttp2)).toMatchObject({
    body: "",
    headers: { "grpc-status": "7" },
  });
});

test.each([[[]], [["127.0.0.1"]]])(
  "a gateway with trustForwardedFor %j strips internal x-weir headers from requests",
  async (trustForwardedFor) => {
    const { ask, last } = await aSite({ rules: [at("/", {})] }, { trustForwardedFor });
    const headers = {
      "X-Weir-Shadow": "true",
      x_weir_shadow: "true",
      "x-weir-public": "0",
      "x-weird": "1",
    };
    for (const client of [sendRoutedHttp1, sendRoutedHttp2]) {
      await ask("/", { headers }, client);
      expect(Object.entries(last()).filter(([name]) => name.includes("weir"))).toEqual([
        ["x-weird", "1"],
        ["x-weir-public", "1"],
      ]);
    }
  },
);

test("a per-IP rate limit treats an IPv6 /64, or both forms of an IPv4 address, as one client", async () => {
  const { mesh, ask } = await aSite({ rules: [at("/", {})] }, { trustForwardedFor: ["127.0.0.1"] });
  await ask("/");
  await mesh.route({ rates: [{ name: "once", per: "ip", perSecond: 0.001 }] }, "edge", "Limits");
  const statuses = [];
  for (const address of [
    "2001:db8::1",
    "2001:db8::2",
    "2001:db8:0:1::1",
    "::ffff:192.0.2.1",
    "192.0.2.1",
  ])
    statuses.push((await ask("/", { headers: { "x-forwarded-for": address } })).status);
  expect(statuses).toEqual([200, 429, 200, 200, 429]);
});

test.skipIf(!HAS_IPV6)(
  "a dual-stack port reports an IPv4 client's address without the IPv6 prefix",
  async () => {
    const { gateway, last } = await aSite(
      { rules: [at("/", {})] },
      { http: "[::ffff:127.0.0.1]:0" },
    );
    for (const client of [sendRoutedHttp1, sendRoutedHttp2]) {
      await client(gateway.address.replace(/\[.*\]/, "127.0.0.1"), "/", { host: "a" });
      expect(last()["x-forwarded-for"]).toBe("127.0.0.1");
    }
  },
);

test.each(["http1", "http2"] as const)(
  "an %s backend's logout cookie is sent after the auth service's renewed session cookie",
  async (protocol) => {
    const rules = [at("/", { responseHeaders: { add: { "set-cookie": "rule=1" } } })];
    const { mesh, ask } = await aSite(
      { guards: [{ externalAuth: { service: "login" } }], rules },
      {},
      protocol,
    );
    const login = await aServer((_, response) =>
      response.writeHead(200, { "set-cookie": "s=new" }).end(),
    );
    await mesh.register("login", login.port, {}, "login", "http1");
    mesh.headers["set-cookie"] = "s=; Max-Age=0";
    for (const client of [sendRoutedHttp1, sendRoutedHttp2])
      expect((await ask("/", {}, client)).headers["set-cookie"]).toEqual([
        "s=new",
        "s=; Max-Age=0",
        "rule=1",
      ]);
  },
);

test("the JWT is read from the first cookie with the configured name, quoted or not", async () => {
  const key = await aSigningKey("k1");
  const keys = await aKeyServer([key.jwk]);
  onTestFinished(keys.stop);
  const { ask } = await aSite({ rules: [at("/", { jwt: { ...keys.jwt, from: "cookie:t" } })] });
  const token = await key.sign();
  const statuses = [];
  for (const cookie of [`t="${token}"`, `t=${token}; t=x`, `t=x; t=${token}`, `t="${token}`])
    statuses.push((await ask("/", { headers: { cookie } })).status);
  expect(statuses).toEqual([200, 200, 401, 401]);
});

test("the responses that a gateway generates have a Date", async () => {
  const { mesh, ask } = await aSite({
    rules: [at("/large", {}), at("/fixed", { backends: undefined, response: {} })],
  });
  mesh.headers["x-large"] = "x".repeat(36_000);
  const statuses = { "/large": 502, "/fixed": 200, "/none": 404, "/a/..%2Fb": 400 };
  for (const client of [sendRoutedHttp1, sendRoutedHttp2])
    for (const [path, status] of Object.entries(statuses))
      expect(await ask(path, {}, client)).toMatchObject({
        status,
        headers: { date: expect.stringMatching(/ GMT$/) },
      });
});

test.each([
  [
    "a visitor",
    [],
    {
      host: "shop.example.com",
      "x-real-ip": "10.0.0.1",
      x_real_ip: "10.0.0.1",
      "x-forwarded-port": "1",
    },
    "127.0.0.1",
    "80",
  ],
  [
    "a visitor with a port of its own in Host",
    [],
    { host: "shop.example.com:1" },
    "127.0.0.1",
    undefined,
  ],
  [
    "a trusted proxy",
    ["127.0.0.1"],
    {
      host: "a",
      "x-forwarded-for": "10.0.0.1, 192.0.2.1",
      "x-real-ip": "10.0.0.1",
      "x-forwarded-proto": "https",
    },
    "192.0.2.1",
    "443",
  ],
  [
    "a chain of trusted proxies",
    ["127.0.0.1"],
    { host: "a", "x-forwarded-proto": "HTTPS, http" },
    "127.0.0.1",
    "443",
  ],
  [
    "an unknown protocol",
    ["127.0.0.1"],
    { host: "a", "x-forwarded-proto": "on", "x-forwarded-port": "abc" },
    "127.0.0.1",
    undefined,
  ],
  [
    "a trusted proxy that sets only these",
    ["127.0.0.1"],
    { host: "a", "x-real-ip": "192.0.2.1", "x-forwarded-port": "8443" },
    "192.0.2.1",
    "8443",
  ],
])(
  "a gateway sets X-Real-IP and X-Forwarded-Port for %s",
  async (_, trustForwardedFor, { host, ...headers }, address, port) => {
    const { ask, last } = await aSite({ rules: [at("/", {})] }, { trustForwardedFor });
    for (const client of [sendRoutedHttp1, sendRoutedHttp2]) {
      await ask("/", { host, headers }, client);
      expect(["x-real-ip", "x_real_ip", "x-forwarded-port"].map((name) => last()[name])).toEqual([
        address,
        undefined,
        port,
      ]);
    }
  },
);

test("a trusted proxy cannot pass on a visitor's underscore spellings of forwarding headers", async () => {
  const { ask, last } = await aSite({ rules: [at("/", {})] }, { trustForwardedFor: ["127.0.0.1"] });
  const forged = ["x_forwarded_for", "x-forwarded_host", "x_forwarded-proto", "x_real_ip"];
  const headers = Object.fromEntries([...forged, "x-forwarded-server"].map((name) => [name, "1"]));
  for (const client of [sendRoutedHttp1, sendRoutedHttp2]) {
    await ask("/", { headers }, client);
    expect(Object.keys(headers).filter((name) => name in last())).toEqual(["x-forwarded-server"]);
  }
});

test("a visitor cannot remove X-Real-IP, and X-Forwarded-Port names the gateway's own port", async () => {
  const { gateway, ask, last } = await aSite({ rules: [at("/", {})] });
  await ask("/", { host: gateway.address, headers: { connection: "x-real-ip, x-forwarded-port" } });
  expect(last()).toMatchObject({
    "x-real-ip": "127.0.0.1",
    "x-forwarded-port": gateway.address.split(":")[1],
  });
});

test("a preflight uses up a rate limit only if the gateway forwards it", async () => {
  const { mesh, ask } = await aSite({
    rules: [at("/api", { cors: { allowOrigins: [PAGE] } }), at("/", {})],
  });
  await ask("/");
  await mesh.route(
    { rates: [{ name: "twice", per: "ip", perSecond: 0.001, burst: 2 }] },
    "edge",
    "Limits",
  );
  const preflight = {
    method: "OPTIONS",
    headers: { origin: PAGE, "access-control-request-method": "PUT" },
  };
  const statuses = [];
  for (const path of ["/api", "/api", "/api", "/", "/", "/", "/api"])
    statuses.push((await ask(path, preflight)).status);
  expect(statuses).toEqual([204, 204, 204, 200, 200, 429, 204]);
});
