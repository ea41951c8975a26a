import { gunzipSync } from "node:zlib";
import { beforeEach, describe, expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
} from "../../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../../../../test/support/registry/builders.ts";
import { ReplicaPair } from "../../../../../test/support/replication/replica-pair.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import type { ControlPlane } from "../../start.ts";
import type { RegistryHttpHandler, RegistryHttpRequest } from "../http/registry-http.ts";
import { eurekaApi } from "./eureka-api.ts";

let clock: FakeClock;
let plane: ControlPlane;
let api: RegistryHttpHandler;

beforeEach(() => {
  clock = new FakeClock();
  plane = aControlPlane(clock);
  clock.advance(1);
  api = eurekaApi(plane.access.registry);
});

/** @param call the method and path, such as `GET /eureka/apps` */
async function ask(call: string, more: Partial<RegistryHttpRequest> = {}): Promise<HttpAnswer> {
  const [method = "", target = ""] = call.split(" ");
  const { pathname, searchParams: query } = new URL(target, "http://localhost");
  const path = pathname.split("/").filter(Boolean).map(decodeURIComponent);
  const caller = { name: "anonymous", peer: "test" };
  const { signal } = new AbortController();
  const about = { method, path, query, accept: "application/json", acceptsGzip: false, body: "" };
  return api({ ...about, caller, signal, ...more });
}

/** Returns a registration body as the Java eureka-client sends it. */
function anInstance(of: object = {}): string {
  const instance = {
    instanceId: "pc-7:orders:5000",
    hostName: "pc-7.lan",
    app: "ORDERS",
    ipAddr: "10.0.0.7",
    status: "UP",
    overriddenStatus: "UNKNOWN",
    port: { $: 5000, "@enabled": "true" },
    securePort: { $: 443, "@enabled": "false" },
    countryId: 1,
    dataCenterInfo: {
      "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo",
      name: "MyOwn",
    },
    leaseInfo: { renewalIntervalInSecs: 30, durationInSecs: 90, registrationTimestamp: 0 },
    metadata: { "@class": "java.util.Collections$EmptyMap" },
    homePageUrl: "http://pc-7.lan:5000/",
    vipAddress: "orders",
    secureVipAddress: "orders",
    ...of,
  };
  return JSON.stringify({ instance });
}

async function register(of: object = {}, application = "ORDERS"): Promise<void> {
  const answer = await ask(`POST /eureka/apps/${application}`, { body: anInstance(of) });
  expect(answer.status).toBe(204);
}

async function applications() {
  const { body } = await ask("GET /eureka/apps");
  return JSON.parse(String(body)).applications;
}

/** Returns `ID STATUS` for each instance. */
async function listed(): Promise<string[]> {
  const { application } = await applications();
  return application.flatMap(({ instance }: { instance: Record<string, string>[] }) =>
    instance.map(({ instanceId, status }) => `${instanceId} ${status}`),
  );
}

function recordOf(service: string, id: string) {
  const { replica } = plane;
  const all = replica.registry.services.get(`default/${service}` as never)?.records;
  return all?.get(id as never);
}

describe("Eureka registration", () => {
  test("a Eureka registration creates a Weir instance at the address that clients connect to", async () => {
    await register();
    expect(recordOf("orders", "pc-7:orders:5000")?.instance).toMatchObject({
      address: { kind: "hostname", value: "pc-7.lan" },
      ports: [{ name: "http", port: 5000, protocol: "http1" }],
      health: "healthy",
      leaseMs: 90_000,
    });
  });

  test.each<[string, object]>([
    ["its pages", { homePageUrl: "http://a/", healthCheckUrl: "http://a/health?b=1&c=<2>" }],
    ["metadata", { metadata: { version: "v2", zone: "zone-a" } }],
    ["metadata that Weir has no room for", { metadata: { "a key": "ü".repeat(300), b: "" } }],
    ["more pairs than Weir takes", { metadata: Object.fromEntries(manyPairs(40)) }],
    ["a secure port", { securePort: { $: 8443, "@enabled": "true" } }],
    ["only a secure port", { port: { $: 5000, "@enabled": "false" }, securePort: SECURE }],
    ["its addresses", { vipAddress: "a,b", secureVipAddress: "c", hostName: "a b" }],
    ["an id of any text", { instanceId: "host/orders (2)" }],
    ["its group", { appGroupName: "SHOP", asgName: "shop-1" }],
    ["its lease", { leaseInfo: { renewalIntervalInSecs: 5, durationInSecs: 15 } }],
  ])("the Eureka list returns an instance as it was registered, including %s", async (_, of) => {
    await register(of);
    const { application } = await applications();
    const { instance: sent } = JSON.parse(anInstance(of));
    const { overriddenStatus: _1, metadata, leaseInfo, ...rest } = sent;
    const { "@class": _2, ...pairs } = metadata;
    const { registrationTimestamp: _3, ...lease } = leaseInfo;
    expect(application).toHaveLength(1);
    expect(application[0].instance[0]).toMatchObject({ ...rest, leaseInfo: lease });
    expect(application[0].instance[0].metadata).toEqual(pairs);
  });

  test.each([
    ["UP", "healthy"],
    ["DOWN", "unhealthy"],
    ["STARTING", "unhealthy"],
    ["OUT_OF_SERVICE", "unhealthy"],
  ])("a Eureka instance with the status %s is %s", async (status, health) => {
    await register({ status });
    expect(recordOf("orders", "pc-7:orders:5000")?.endpoint.state).toBe(health);
    expect(await listed()).toEqual([`pc-7:orders:5000 ${status}`]);
    expect((await applications()).apps__hashcode).toBe(`${status}_1_`);
  });

  test.each([
    ["ORDERS", "orders"],
    ["order_service", "order-service"],
    ["com.example.Orders", "com-example-orders"],
  ])("the Eureka application %s is stored as the service %s", async (application, service) => {
    await register({ app: application }, application);
    expect(recordOf(service, "pc-7:orders:5000")).toBeDefined();
    const [found] = (await applications()).application;
    expect(found.name).toBe(application.toUpperCase());
    const one = await ask(`GET /eureka/apps/${application}/pc-7%3Aorders%3A5000`);
    expect(JSON.parse(String(one.body)).instance.app).toBe(application.toUpperCase());
  });

  test.each<[string, string, RegExp]>([
    ["no JSON", "<instance/>", /body: is not JSON/],
    ["no instance", "{}", /instance/],
    ["no port", anInstance({ port: null }), /instance\.ports: 0 ports/],
    ["a port beyond 65535", anInstance({ port: 70_000 }), /instance\.ports\[0\]\.port/],
    ["too much metadata", anInstance({ metadata: { a: "x".repeat(140_000) } }), /128 KiB/],
  ])(
    "a Eureka registration with %s is rejected, and the error names the field",
    async (_, body, reason) => {
      const answer = ask("POST /eureka/apps/ORDERS", { body });
      await expect(answer).rejects.toThrow(reason);
    },
  );
});

const SECURE = { $: 8443, "@enabled": "true" };

function manyPairs(count: number): [string, string][] {
  return Array.from({ length: count }, (_, i) => [`key-${i}`, `value ${i}`]);
}

describe("Eureka heartbeats", () => {
  const BEAT = "PUT /eureka/apps/ORDERS/pc-7:orders:5000";

  test("heartbeats renew an instance's lease, and an instance without heartbeats expires", async () => {
    await register();
    await register({ instanceId: "silent" });
    for (let beat = 0; beat < 5; beat++) {
      clock.advance(30_000);
      expect((await ask(`${BEAT}?status=UP&lastDirtyTimestamp=1`)).status).toBe(200);
    }
    expect(await listed()).toEqual(["pc-7:orders:5000 UP"]);
  });

  test("a heartbeat for an unknown instance returns 404, so that the client registers", async () => {
    expect((await ask(BEAT)).status).toBe(404);
  });

  test("a heartbeat with a changed status returns 404, so that the client registers again", async () => {
    await register({ status: "STARTING" });
    expect((await ask(`${BEAT}?status=STARTING`)).status).toBe(200);
    expect((await ask(`${BEAT}?status=UP`)).status).toBe(404);
    await register();
    expect((await ask(`${BEAT}?status=UP`)).status).toBe(200);
  });
});

test("a restarted Eureka instance can reuse its id immediately, even with a different port", async () => {
  for (const port of [5000, 5001, 5000]) {
    await register({ port: { $: port, "@enabled": "true" } });
    const [{ instance }] = (await applications()).application;
    expect(instance).toHaveLength(1);
    expect(instance[0].port.$).toBe(port);
  }
  await ask("DELETE /eureka/apps/ORDERS/pc-7:orders:5000");
  expect(await listed()).toEqual([]);
  await register();
  expect(await listed()).toEqual(["pc-7:orders:5000 UP"]);
});

test("an instance can send its heartbeats to any replica, and all replicas list the instance", async () => {
  const pair = new ReplicaPair();
  plane = pair.start("a");
  const apis = [plane, pair.start("b")].map(({ access }) => eurekaApi(access.registry));
  await pair.pass(2_000);
  const at = async (replica: number, call: string, body = "") => {
    api = apis[replica] ?? api;
    const answer = ask(call, { body });
    await pair.pass(100);
    return answer;
  };
  const leaseInfo = { durationInSecs: 3 };
  for (const instanceId of ["beating", "silent"]) {
    await at(0, "POST /eureka/apps/ORDERS", anInstance({ leaseInfo, instanceId }));
  }
  for (let second = 0; second < 6; second++) {
    expect((await at(1, "PUT /eureka/apps/ORDERS/beating?status=UP")).status).toBe(200);
    await pair.pass(900);
  }
  expect(recordOf("orders", "beating")?.endpoint.state).toBe("healthy");
  expect(recordOf("orders", "silent")?.endpoint.state).toBe("suspect");
  const lists = [await at(0, "GET /eureka/apps"), await at(1, "GET /eureka/apps")];
  for (const { body } of lists) expect(String(body)).toContain('"apps__hashcode":"UP_2_"');
});

test("an operator can take a Eureka instance out of service and put it back", async () => {
  const status = "/eureka/apps/ORDERS/pc-7:orders:5000/status";
  await register();
  expect((await ask(`PUT ${status}?value=OUT_OF_SERVICE`)).status).toBe(200);
  expect(recordOf("orders", "pc-7:orders:5000")?.isDraining).toBe(true);
  expect(await listed()).toEqual(["pc-7:orders:5000 OUT_OF_SERVICE"]);
  for (const typo of ["", "?value=OUT_OF_SERVCE"]) {
    await expect(ask(`PUT ${status}${typo}`)).rejects.toThrow(/value: must be one of UP, /);
  }
  expect((await ask("PUT /eureka/apps/ORDERS/a/metadata?b=c")).status).toBe(404);
  // The client's heartbeats and re-registration do not clear the override.
  expect((await ask("PUT /eureka/apps/ORDERS/pc-7:orders:5000?status=UP")).status).toBe(200);
  await register();
  expect(await listed()).toEqual(["pc-7:orders:5000 OUT_OF_SERVICE"]);
  await ask(`DELETE ${status}?value=UP`);
  expect(await listed()).toEqual(["pc-7:orders:5000 UP"]);
});

describe("the Eureka application list", () => {
  test("the Eureka list includes instances registered through other APIs, with their ports and metadata", async () => {
    const ports = [
      { name: "grpc", port: 9090, protocol: "grpc" as const },
      { name: "https", port: 8443, protocol: "tcp" as const },
    ];
    const metadata = new Map([["version", "v1"]]);
    const locality = { region: "eu", zone: "a", subZone: "" };
    plane.replica.register(
      aRegisterInput({ id: "b-1", service: "billing", ports, metadata, locality }),
    );
    const [{ name, instance }] = (await applications()).application;
    expect(name).toBe("BILLING");
    expect(instance).toMatchObject([
      {
        instanceId: "b-1",
        app: "BILLING",
        vipAddress: "billing",
        status: "UP",
        port: { $: 9090, "@enabled": "true" },
        securePort: SECURE,
        metadata: { version: "v1", zone: "a" },
      },
    ]);
  });

  test("the Eureka list returns 503 while instances may be missing, so that clients keep their cache", async () => {
    plane = aControlPlane(clock, { settleAfterMs: 30_000 });
    api = eurekaApi(plane.access.registry);
    await register();
    expect((await ask("GET /eureka/apps")).status).toBe(503);
    expect((await ask("GET /eureka/apps/delta")).status).toBe(503);
    clock.advance(30_000);
    expect(await listed()).toEqual(["pc-7:orders:5000 UP"]);
  });

  test("the Eureka list gets a new version after each change", async () => {
    const numbers = new Set<string>();
    for (const instanceId of ["a", "b", "c"]) {
      await register({ instanceId });
      numbers.add((await applications()).versions__delta);
    }
    expect(numbers.size).toBe(3);
    expect(await ask("GET /eureka/apps/delta")).toEqual(await ask("GET /eureka/apps"));
  });

  test("the Eureka list is gzipped for clients that accept gzip", async () => {
    await register();
    const packed = await ask("GET /eureka/apps", { acceptsGzip: true });
    expect(packed.headers).toEqual({ "content-encoding": "gzip" });
    const plain = await ask("GET /eureka/apps");
    expect(gunzipSync(packed.body as Buffer).toString()).toBe(String(plain.body));
  });

  test("the Eureka list is XML unless JSON is requested, with special characters escaped", async () => {
    const metadata = { "1 key": 'a<b & "c"', mark: "\u0001" };
    await register({ metadata });
    const { body, contentType } = await ask("GET /eureka/v2/apps", { accept: "*/*" });
    expect(contentType).toBe("application/xml");
    expect(String(body)).toContain("<apps__hashcode>UP_1_</apps__hashcode><application>");
    expect(String(body)).toContain('<port enabled="true">5000</port>');
    expect(String(body)).toContain(
      "<metadata><mark>\ufffd</mark><_1_key>a&#60;b &#38; &#34;c&#34;</_1_key></metadata>",
    );
  });

  test.each([
    ["apps/ORDERS", ["a", "b"]],
    ["apps/ORDERS/a", ["a"]],
    ["instances/b", ["b"]],
    ["vips/first", ["a"]],
    ["svips/orders", ["a", "b"]],
  ])("GET /eureka/%s returns the matching instances", async (path, ids) => {
    await register({ instanceId: "a", vipAddress: "first,second" });
    await register({ instanceId: "b" });
    const { body } = await ask(`GET /eureka/${path}`);
    expect(String(body).match(/(?<="instanceId":")\w+/g)).toEqual(ids);
  });

  test.each([
    "GET /eureka/apps/NONE",
    "GET /eureka/apps/NONE/a",
    "GET /",
    "GET /eureka/lastn",
    "GET /eureka/constructor/a",
    "POST /eureka/apps",
    "PATCH /eureka/apps/ORDERS/a",
  ])("the Eureka request %s returns 404", async (call) => {
    expect((await ask(call)).status).toBe(404);
  });
});

test("registering a Eureka instance again restarts its lease, and creates no second lease", async () => {
  await register({ instanceId: "other", hostName: "pc-8", leaseInfo: { durationInSecs: 300 } });
  for (let build = 0; build < 10; build++) {
    await register({ metadata: { build } });
    clock.advance(10_000);
  }
  expect([...plane.replica.registry.leases.groups()]).toHaveLength(2);
  clock.advance(75_000);
  expect(await listed()).toEqual(["other UP", "pc-7:orders:5000 UP"]);
  clock.advance(10_000);
  expect(await listed()).toEqual(["other UP"]);
});

test("the Eureka API returns 404 for an unknown HTTP method, even if the method is named like an Object property", async () => {
  expect((await ask("toString /eureka/apps/ORDERS/a")).status).toBe(404);
});

test("a drain names Eureka clients as unverified once one has fetched the registry", async () => {
  for (const id of ["a", "b"]) plane.replica.register(aRegisterInput({ id }));
  const reservations = async () => {
    const { pending } = await plane.replica.drain(aLeaseKey("a"), 0, new AbortController().signal);
    return pending.map(({ kind, detail }) => `${kind}: ${detail}`);
  };
  expect(await reservations()).toEqual([]);
  await applications();
  clock.advance(2_000);
  expect(await reservations()).toEqual([
    expect.stringMatching(/^assumed-idle: a Eureka client looked the service up 2 s ago/),
  ]);
});
