/** Probes written from Consul's API reference: developer.hashicorp.com/consul/api-docs. */
import type { ConsulComparer, ConsulTestClient } from "./consul-side.ts";

const TTL = { TTL: "10m" };
const PASSING = { ...TTL, Status: "passing" };

const pairs = (count: number, length: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`key${at}`, "v".repeat(length)]));

/** The test services. Each is registered, and then read back through three APIs. */
const SERVICES: Readonly<
  Record<string, { readonly Name?: string; readonly [field: string]: unknown }>
> = {
  plain: {},
  "own-id": { ID: "own-id-1" },
  "odd-id": { ID: "a/b c:8080" },
  "long-id": { ID: "i".repeat(300) },
  "mixed-case": { Name: "Mixed_Case" },
  dotted: { Name: "com.example.Orders" },
  "long-name": { Name: `providers:org.example.${"x".repeat(60)}:1.0` },
  chinese: { Name: "订单服务" },
  "no-port": { Port: undefined },
  tags: { Tags: ["b", "a", "A", "a"] },
  "odd-tags": { Tags: ["traefik.http.routers.x.rule=Host(`a,b`)", "标签", "100%", ""] },
  "many-tags": { Tags: Array.from({ length: 100 }, (_, at) => `tag-${at}-${"t".repeat(90)}`) },
  meta: { Meta: { Version: "1.2", with_underscore: "", text: "värde" } },
  "full-meta": { Meta: pairs(64, 512) },
  weights: { Weights: { Passing: 10, Warning: 3 } },
  "large-weights": { Weights: { Passing: 65_535, Warning: 0 } },
  tagged: { TaggedAddresses: { wan: { Address: "198.51.100.7", Port: 443 } } },
  override: { EnableTagOverride: true },
  "lower-case-keys": { tags: ["x"], meta: { a: "b" }, check: { ttl: "10m" } },
  nulls: { ID: null, Tags: null, Meta: null, Check: null, Checks: null },
  "empty-check": { Check: {} },
  ttl: { Check: TTL },
  "named-check": { Check: { ...PASSING, CheckID: "own", Name: "Beat", Notes: "notes" } },
  "warning-check": { Check: { ...TTL, Status: "warning" } },
  "three-checks": { Check: PASSING, Checks: [TTL, { ...TTL, Status: "warning" }] },
};

/** Edge-case registrations, for which only the registration response is compared. */
const EDGES: Readonly<Record<string, object>> = {
  "no-name": { Name: undefined },
  "port-as-text": { Port: "80" },
  "any-address": { Address: "0.0.0.0" },
  "too-much-meta": { Meta: pairs(65, 1) },
  "long-meta": { Meta: pairs(1, 513) },
  "reserved-meta": { Meta: { "consul-x": "y" } },
  "meta-key": { Meta: { "a.b": "y" } },
  "weight-0": { Weights: { Passing: 0, Warning: 0 } },
  "weight-too-large": { Weights: { Passing: 65_536, Warning: 1 } },
  "bad-status": { Check: { ...TTL, Status: "fine" } },
  "bad-ttl": { Check: { TTL: "soon" } },
  "no-interval": { Check: { TCP: "127.0.0.1:1" } },
  script: { Check: { Args: ["true"], Interval: "10s" } },
  sidecar: { Connect: { SidecarService: {} } },
};

export async function registrationProbes({ write, read, prepare }: ConsulComparer): Promise<void> {
  for (const [label, fields] of Object.entries(SERVICES)) {
    const name = encodeURIComponent(fields.Name ?? label);
    await write(`register/${label}`, (side) => side.register({ Name: label, ...fields }));
    await read(`health/${label}`, (side) => side.get(`health/service/${name}`));
    await read(`catalog/${label}`, (side) => side.get(`catalog/service/${name}`));
  }
  for (const list of [
    "agent/services",
    "agent/checks",
    "agent/service/weights",
    "catalog/services",
    "health/state/any",
  ])
    await read(`all/${list}`, (side) => side.get(list, "Datacenter"));
  for (const [label, fields] of Object.entries(EDGES))
    await write(`register/${label}`, (side) => side.register({ Name: "edge", ...fields }));
  await write("register/not-json", (side) => side.put("agent/service/register", "{"));
  await write("deregister/unknown", (side) => side.put("agent/service/deregister/unknown"));
  await write("deregister/unknown-check", (side) => side.put("agent/check/deregister/unknown"));
  await write("report/unknown", (side) => side.put("agent/check/pass/unknown"));
  await write("register/node-check", (side) =>
    side.put("agent/check/register", { Name: "disk", ...PASSING }),
  );
  await prepare((side) => side.put("agent/check/deregister/disk"));
  await prepare((side) => side.register({ Name: "no-address", Address: undefined }));
  await read("health/no-address", (side) => side.get("health/service/no-address"));
  await prepare((side) => side.register({ Name: "far", Address: "10.0.0.7" }));
  await read("health/other-address", (side) => side.get("health/service/far"));
  await prepare((side) => side.register({ Name: "ttl", Tags: ["new"] }));
  await read("health/changed-tags", (side) => side.get("health/checks/ttl"));
  await read("health/other-spelling", (side) => side.get("health/service/com-example-orders"));
}

const FLEET = [
  { ID: "a", Name: "web", Port: 1, Tags: ["v1", "Blue"], Meta: { stage: "live" }, Check: PASSING },
  {
    ID: "b",
    Name: "web",
    Port: 2,
    Tags: ["v2", "blue"],
    Meta: { stage: "test" },
    Check: { ...TTL, Status: "warning" },
  },
  { ID: "c", Name: "web", Port: 3, Tags: ["v2"], Checks: [PASSING, TTL] },
  { ID: "d", Name: "db", Port: 4, Weights: { Passing: 5, Warning: 1 } },
];

const QUERIES = [
  ...[
    "",
    "?passing",
    "?passing=true",
    "?passing=false",
    "?passing=1",
    "?passing=maybe",
    "?tag=v2",
    "?tag=BLUE",
    "?tag=v2&tag=blue",
  ]
    .concat(
      "?tag=none",
      "?stale",
      "?consistent",
      "?cached",
      "?dc=dc1",
      "?near=_agent",
      "?node-meta=rack:1",
      "?pretty",
      "?index=x",
      "?index=1&wait=x",
    )
    .map((query) => `health/service/web${query}`),
  ...[
    "health/service/WEB",
    "health/service/unknown",
    "health/checks/web",
    "health/checks/db",
    "health/checks/unknown",
  ],
  ...["any", "passing", "warning", "critical"].map((state) => `health/state/${state}`),
  ...[
    "health/node/127.0.0.1",
    "health/node/unknown",
    "catalog/service/web?tag=v1",
    "catalog/service/unknown",
  ],
  ...[
    "catalog/services",
    "catalog/services?node-meta=rack:1",
    "catalog/nodes",
    "catalog/datacenters",
    "catalog/node/unknown",
  ],
  ...[
    "agent/service/unknown",
    "agent/health/service/name/unknown",
    "agent/health/service/id/unknown",
  ],
  ...["a", "b", "c", "d"].map((id) => `agent/health/service/id/${id}`),
  ...[
    "agent/health/service/name/web",
    "agent/health/service/name/db",
    "health/service/web?dc=other",
    "health/connect/web",
  ],
];

const FILTERS: Readonly<Record<string, readonly string[]>> = {
  "health/service/web": [
    ...[
      'Service.Meta.stage == "live"',
      "Service.Meta.stage != live",
      'Service.Meta["stage"] == `test`',
      "Service.Port == 2",
    ],
    ...[
      '"v2" in Service.Tags',
      '"v2" not in Service.Tags',
      "Service.Tags contains blue",
      "Service.Tags not contains blue",
    ],
    ...[
      "stage in Service.Meta",
      "Service.Meta is empty",
      "Service.Meta is not empty",
      'Service.ID matches "^[ab]$"',
    ],
    ...[
      'Service.ID not matches "a"',
      "Checks.Status == critical",
      "Checks.Status != passing",
      "Node.Node == `127.0.0.1`",
    ],
    ...[
      "v2 in Service.Tags and not Service.Port == 3",
      "Service.Port == 1 or Service.Port == 2 and Service.ID == c",
    ],
    ...[
      "(Service.Port == 1 or Service.Port == 2) and Service.ID == b",
      "Service.Weights.Passing == 1",
      "eb in Service.Service",
    ],
    ...["Service.Unknown == 1", "Service.Port == many", "Service.Port ==", "(Service.Port == 1"],
  ],
  "catalog/service/web": ["ServiceMeta.stage == live", "v2 in ServiceTags", "ServicePort != 1"],
  "health/state/any": ["ServiceName == web", "Status == warning"],
  "agent/services": ["Service == db", "v1 in Tags"],
  "agent/checks": ["Status != passing"],
  "catalog/nodes": ["Address == `127.0.0.1`", "Node == other"],
};

export async function queryProbes({ read, write, prepare }: ConsulComparer): Promise<void> {
  for (const service of FLEET) await prepare((side) => side.register(service));
  await read("fleet", (side) => side.get("health/service/db"));
  for (const query of QUERIES) await read(query, (side) => side.get(query, "Datacenter"));
  for (const path of ["catalog/node/127.0.0.1", "catalog/node-services/127.0.0.1"]) {
    await read(path, async (side) => {
      const { Services } = (await side.get(path)).body as { Services: object };
      return Object.values(Services).filter(({ ID }) => ID !== "consul");
    });
  }
  for (const [path, filters] of Object.entries(FILTERS)) {
    for (const filter of filters) {
      await read(`filter/${path}/${filter}`, async (side) => {
        const { status, body } = await side.get(
          `${path}?filter=${encodeURIComponent(filter)}`,
          "Datacenter",
        );
        return status === 200 ? body : "refused";
      });
    }
  }
  await write("blocking/waits", (side) => runBlockingQuery(side, "200ms"));
  await write("blocking/wakes", (side) =>
    runBlockingQuery(side, "20s", () => side.put("agent/check/fail/service:a")),
  );
}

/** Runs a blocking query. @returns the list lengths before and after, and the direction of the index change */
async function runBlockingQuery(
  side: ConsulTestClient,
  wait: string,
  change?: () => Promise<unknown>,
): Promise<unknown> {
  const path = "health/service/web?passing";
  const indexOf = (response: Response): number => Number(response.headers.get("x-consul-index"));
  const first = await side.fetch(path);
  const next = side.fetch(`${path}&index=${indexOf(first)}&wait=${wait}`);
  await change?.();
  const lengths = [await first.json(), await (await next).json()].map(
    (list) => (list as unknown[]).length,
  );
  return { lengths, moved: Math.sign(indexOf(await next) - indexOf(first)) };
}

export async function catalogProbes({ write, read }: ConsulComparer): Promise<void> {
  const node = {
    Node: "legacy",
    Address: "10.0.0.9",
    NodeMeta: { rack: "7" },
    TaggedAddresses: { wan: "198.51.100.9" },
  };
  const Service = {
    ID: "db-1",
    Service: "db",
    Address: "10.0.0.9",
    Port: 5432,
    Tags: ["primary"],
    Meta: { v: "16" },
  };
  const Check = { CheckID: "up", Name: "Up", ServiceID: "db-1", Status: "passing", Output: "yes" };
  const steps: readonly (readonly [string, string, object])[] = [
    ["service", "register", { ...node, Service, Check }],
    ["second-service", "register", { ...node, Service: { ...Service, ID: "db-2", Port: 5433 } }],
    [
      "other-node",
      "register",
      { Node: "other", Address: "10.0.0.8", Service: { ...Service, Address: "10.0.0.8" } },
    ],
    ["check-only", "register", { ...node, Check: { ...Check, Status: "critical" } }],
    ["no-check", "deregister", { Node: "legacy", CheckID: "up" }],
    ["no-service", "deregister", { Node: "legacy", ServiceID: "db-2" }],
    ["no-node", "deregister", { Node: "other" }],
  ];
  for (const [label, verb, body] of steps) {
    await write(`catalog/${label}`, (side) => side.put(`catalog/${verb}`, body));
    for (const path of [
      "health/service/db",
      "catalog/node/legacy",
      "catalog/service/db?node-meta=rack:7",
    ])
      await read(`catalog/${label}/${path}`, (side) => side.get(path));
  }
  await write("catalog/unnamed-node", (side) =>
    side.put("catalog/register", { Address: "10.0.0.9", Service }),
  );
  await write("catalog/bare-node", (side) =>
    side.put("catalog/register", { Node: "bare", Address: "10.0.0.6" }),
  );
  for (const Node of ["legacy", "bare"])
    await write(`catalog/end-${Node}`, (side) => side.put("catalog/deregister", { Node }));
}
