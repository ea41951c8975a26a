/** Probes written from github.com/Netflix/eureka/wiki/Eureka-REST-operations, and seeded random sequences. */
import { startControlPlane } from "../../e2e/harness/control-plane.ts";
import { startEureka } from "../../e2e/harness/eureka-server.ts";
import type { Stage } from "../../e2e/harness/stage.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { freePort } from "../../support/harness/free-port.ts";
import type { ProbeComparison } from "./comparison.ts";

/** `METHOD path`, and the fields of an instance for a registration. */
type Request = readonly [line: string, fields?: object];

/** Sends the requests in order to both servers, and records all responses as one comparison. */
type Probe = (name: string, ...requests: Request[]) => Promise<void>;

const DIRTY_MS = 1_700_000_000_000;
const OWN = { "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", name: "MyOwn" };
const AMAZON = {
  "@class": "com.netflix.appinfo.AmazonInfo",
  name: "Amazon",
  metadata: { "instance-id": "i-0abc" },
};

/** A typical instance registration, as Spring clients send it. */
const USUAL = {
  instanceId: "a",
  hostName: "host.example",
  ipAddr: "10.0.0.1",
  status: "UP",
  vipAddress: "vip",
  secureVipAddress: "svip",
  port: { $: 8080, "@enabled": "true" },
  securePort: { $: 443, "@enabled": "false" },
  dataCenterInfo: OWN,
  leaseInfo: { renewalIntervalInSecs: 30, durationInSecs: 90 },
  lastDirtyTimestamp: String(DIRTY_MS),
  metadata: { k: "v" },
};

/** The test instances. Each is registered, read, renewed and removed. */
const INSTANCES: Readonly<
  Record<
    string,
    { readonly app?: string; readonly path?: string; readonly [field: string]: unknown }
  >
> = {
  usual: {},
  "lower-case": { app: "lower" },
  underscore: { app: "ORDER_SERVICE" },
  dotted: { app: "COM.EXAMPLE.ORDERS" },
  "long-name": { app: "N".repeat(80) },
  chinese: { app: "订单" },
  "spring-id": { instanceId: "host.example:orders:8080" },
  "odd-id": { instanceId: "订单 1" },
  "host-as-id": { instanceId: undefined, path: "host.example" },
  amazon: { instanceId: undefined, dataCenterInfo: AMAZON, path: "i-0abc" },
  "amazon-with-id": { dataCenterInfo: AMAZON },
  ...Object.fromEntries(
    ["DOWN", "STARTING", "OUT_OF_SERVICE"].map((status) => [status.toLowerCase(), { status }]),
  ),
  secure: { port: { $: 8080, "@enabled": "false" }, securePort: { $: 8443, "@enabled": "true" } },
  "port-as-text": { port: { $: "8081", "@enabled": true } },
  urls: {
    homePageUrl: "http://host.example/",
    statusPageUrl: "http://host.example/info",
    healthCheckUrl: "http://host.example/health",
  },
  groups: { appGroupName: "SHOP", asgName: "shop-v1" },
  "odd-metadata": { metadata: { "management.port": "9090", zone: "eu-1a", 名: "值", empty: "" } },
  "long-metadata": { metadata: { methods: "m".repeat(9_000) } },
  "many-pairs": {
    metadata: Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`key${at}`, "v"])),
  },
  "lease-0": { leaseInfo: { renewalIntervalInSecs: 0, durationInSecs: 0 } },
  "long-lease": { leaseInfo: { renewalIntervalInSecs: 200, durationInSecs: 600 } },
  "odd-host": { hostName: "Dev_Laptop" },
};

export async function compareWithEureka(stage: Stage): Promise<ProbeComparison[]> {
  const address = `127.0.0.1:${await freePort()}`;
  await startControlPlane(stage, {
    settleAfter: "0s",
    flags: ["--eureka", address],
    name: "eureka-side",
  });
  const urls = [await startEureka(stage), `http://${address}/eureka`];
  const all: ProbeComparison[] = [];
  const probe: Probe = async (name, ...requests) => {
    const [real, weir] = await Promise.all(
      urls.map(async (url) => {
        const responses: unknown[] = [];
        for (const request of requests) responses.push(await send(url, request));
        return responses;
      }),
    );
    all.push({ probe: `eureka/${name}`, real, weir });
  };
  for (const [label, { app = label.toUpperCase(), path, ...fields }] of Object.entries(INSTANCES)) {
    const [application, id] = [
      `apps/${encodeURIComponent(app)}`,
      encodeURIComponent(path ?? String(fields["instanceId"] ?? "a")),
    ];
    await probe(
      `register/${label}`,
      [`POST ${application}`, { app: app.toUpperCase(), ...fields }],
      [`GET ${application}`],
    );
    await probe(
      `leave/${label}`,
      [`PUT ${application}/${id}`],
      [`DELETE ${application}/${id}`],
      [`GET ${application}/${id}`],
    );
  }
  await operations(probe);
  await sequences(probe);
  return all;
}

async function operations(probe: Probe): Promise<void> {
  const register = (fields: object = {}, app = "WEB"): Request => [
    `POST apps/${app}`,
    { app, ...fields },
  ];
  const read: Request = ["GET apps/WEB/a"];
  const beat = (dirtyMs: number): Request => [
    `PUT apps/WEB/a?status=UP&lastDirtyTimestamp=${dirtyMs}`,
  ];
  await probe("all", register({ vipAddress: "vip,other" }), ["GET apps"]);
  for (const path of [
    "instances/a",
    "instances/none",
    "vips/other",
    "vips/none",
    "svips/svip",
    "apps/web",
    "apps/NONE",
    "apps/WEB/none",
  ])
    await probe(`read/${path}`, [`GET ${path}`]);
  for (const line of [
    "PUT apps/WEB/none",
    "DELETE apps/WEB/none",
    "PUT apps/NONE/a",
    "PUT apps/WEB/none/status?value=OUT_OF_SERVICE",
    "PUT apps/WEB/none/metadata?a=b",
  ])
    await probe(`unknown/${line}`, [line]);
  await probe("dirty/heartbeats", beat(DIRTY_MS), beat(DIRTY_MS - 1), beat(DIRTY_MS + 1));
  await probe("dirty/older", register({ lastDirtyTimestamp: DIRTY_MS - 1, status: "DOWN" }), read);
  await probe(
    "dirty/newer",
    register({ lastDirtyTimestamp: DIRTY_MS + 1, metadata: { k: "new" } }),
    read,
  );
  await probe("metadata", ["PUT apps/WEB/a/metadata?k=changed&more=1"], read);
  await probe("override", ["PUT apps/WEB/a/status?value=OUT_OF_SERVICE"], beat(DIRTY_MS), [
    "GET apps",
  ]);
  await probe("override/ends", ["DELETE apps/WEB/a/status?value=UP"], read);
  await probe("override/down", ["PUT apps/WEB/a/status?value=DOWN"], read, [
    "DELETE apps/WEB/a/status?value=UP",
  ]);
  await probe(
    "collision",
    register({}, "A_B"),
    register({ ipAddr: "10.0.0.2" }, "A-B"),
    ["GET apps/A_B"],
    ["DELETE apps/A_B/a"],
    ["GET apps/A-B"],
    ["DELETE apps/A-B/a"],
  );
  await probe("no-host", register({ instanceId: "x", hostName: undefined, ipAddr: undefined }));
  await probe("other-name", register({ instanceId: "x", app: "OTHER" }), ["DELETE apps/WEB/x"]);
  await probe(
    "no-vip",
    register({ instanceId: "x", vipAddress: undefined }),
    ["GET apps/WEB/x"],
    ["DELETE apps/WEB/x"],
  );
  await probe("end", ["DELETE apps/WEB/a"], ["GET apps"]);
}

async function sequences(probe: Probe): Promise<void> {
  const random = seededRandom(1);
  const oneOf = <T>(...choices: T[]): T => choices[Math.floor(random() * choices.length)] as T;
  for (let step = 0; step < 60; step++) {
    const [app, instanceId] = [oneOf("WEB", "DB"), oneOf("a", "b")];
    const fields = {
      app,
      instanceId,
      status: oneOf("UP", "UP", "DOWN", "STARTING"),
      metadata: { v: oneOf("1", "2") },
      lastDirtyTimestamp: DIRTY_MS + oneOf(0, step),
    };
    const path = `apps/${app}/${instanceId}`;
    const request = oneOf<Request>(
      [`POST apps/${app}`, fields],
      [`POST apps/${app}`, fields],
      [`PUT ${path}`],
      [`DELETE ${path}`],
      [`PUT ${path}/metadata?step=${step}`],
    );
    await probe(`sequence/${step} ${request[0]}`, request, ["GET apps"]);
  }
}

async function send(url: string, [line, fields]: Request): Promise<unknown> {
  const [method = "", path] = line.split(" ");
  const response = await fetch(`${url}/${path}`, {
    method,
    headers: { accept: "application/json", "content-type": "application/json" },
    ...(fields && { body: JSON.stringify({ instance: { ...USUAL, ...fields } }) }),
  });
  const text = await response.text();
  return response.ok && text !== "" ? JSON.parse(text, normalizingReviver) : response.status;
}

/**
 * The fields to ignore: server timestamps, counters and the instance ID. The request paths already test the ID, and
 * clients derive an ID if it is absent.
 */
const IGNORED = /^(versions__delta|actionType|instanceId|(?!lastDirty).*Timestamp)$/;

/** A JSON reviver that drops ignored fields, sorts, and unifies the two spellings of `overriddenStatus`. */
function normalizingReviver(key: string, value: unknown): unknown {
  if (IGNORED.test(key)) return undefined;
  if (Array.isArray(value))
    return value.toSorted((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).map(([name, inner]) => [
    name.replace("overriddenStatus", "overriddenstatus"),
    inner,
  ]);
  return Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
}
