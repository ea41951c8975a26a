import { expect, test } from "vitest";
import { parse } from "yaml";
import { FakeComposeHost } from "../../../../test/support/cli/fake-compose-host.ts";
import { isName } from "../../../shared/core/names.ts";
import { findingsOf } from "./core/findings.ts";
import { overrideText } from "./core/override-text.ts";
import { planOverride } from "./core/plan.ts";
import { gatherHostFacts } from "./host-facts.ts";
import { parseProject } from "./parse-project.ts";

const IMAGES = {
  app: { ExposedPorts: { "8000/tcp": {} }, Cmd: ["gunicorn", "-b", ":8000"] },
  caddy: { ExposedPorts: { "80/tcp": {}, "443/tcp": {}, "443/udp": {} } },
  rabbitmq: { ExposedPorts: { "4369/tcp": {}, "5672/tcp": {} } },
  custom: { Entrypoint: ["entrypoint.sh"], Cmd: ["postgres"] },
  next: { Env: ["HOSTNAME=0.0.0.0"] },
  proxy: { Cmd: ["nginx", "-g", "daemon off;"] },
  checked: { ExposedPorts: { "81/tcp": {} }, Healthcheck: { Test: ["http://localhost:81/"] } },
};
const NETWORKS = {
  inner: { internal: true },
  proxy: { external: true, name: "proxy" },
  zone: { external: true, name: "zone" },
  lan: { driver: "macvlan" },
};
const ROUTED = { "Traefik.Enable": "true" };
const WEB = { expose: ["80"] };

/** Services are written as `docker compose config` prints them. */
async function generate(
  services: Record<string, object>,
  {
    name = "shop",
    isMeshOnly = false,
    host = new FakeComposeHost(),
    included = [] as string[],
  } = {},
) {
  host.images = IMAGES;
  const project = parseProject(JSON.stringify({ name, services, networks: NETWORKS }));
  const options = { namespace: undefined, agentAddress: "10.87.0.1", isMeshOnly, included };
  const plan = planOverride(project, await gatherHostFacts(host, project), options);
  const text = overrideText(plan);
  const findings = findingsOf(plan, { perToken: 2, perAgent: 3 });
  return {
    plan,
    text,
    findings,
    written: parse(text, { merge: true, logLevel: "error" }).services,
    found: Object.fromEntries(findings.map(({ id, services }) => [id, services.join()])),
  };
}

const runs = (line: string): object => ({ command: ["sh", "-c", line] });
const env = (environment: object): object => ({ environment });

test.each<[object, object, string]>([
  [{}, {}, "none"],
  [WEB, {}, "80,auto http1 SIGCONT"],
  [{ expose: ["81-82"], ports: [{ target: 443 }] }, {}, "81,82,443,auto tcp"],
  [{ image: "app" }, {}, "8000,auto http1 SIGCONT"],
  [{ image: "app", entrypoint: ["serve"] }, {}, "8000,auto tcp"],
  [{ image: "app", ...runs("celery worker") }, { image: "app" }, "none"],
  [{ image: "app", ...runs("uvicorn --port 9001") }, {}, "9001,8000,auto http1,tcp"],
  [{ image: "caddy" }, {}, "80,443,auto http1,tcp"],
  [{ image: "checked" }, {}, "81,auto http1 SIGCONT"],
  [{ image: "rabbitmq" }, {}, "5672,4369,auto tcp"],
  [{ image: "custom" }, {}, "5432,auto tcp"],
  [{ image: "a:5000/postgres:16", ...env({ PGPORT: "5433" }) }, {}, "5433,5432,auto tcp"],
  [{ image: "mariadb", ...env({ PORT: "80" }) }, {}, "3306,auto tcp"],
  [{ image: "redis", command: ["--port", "6380"] }, {}, "6380,6379,auto tcp"],
  [{ image: "redis", ...runs("redis-sentinel a.conf") }, {}, "26379,auto tcp"],
  [{ image: "mongo", ...runs("mongosh -p 4711") }, {}, "27017,auto tcp"],
  [{ image: "postgres-exporter" }, {}, "none"],
  [{ image: "php:8-fpm" }, {}, "9000,auto tcp"],
  [{ image: "minio/minio" }, env({ S3: "http://a:9000" }), "9000,auto tcp"],
  [runs("wait --port 5432 && gunicorn --bind 0.0.0.0:81"), {}, "81,auto http1 SIGCONT"],
  [runs("gunicorn --bind 127.0.0.1:81"), {}, "none"],
  [runs("gunicorn --certfile c -b :81"), {}, "81,auto tcp"],
  [{ ports: [{ target: 9229 }] }, {}, "none"],
  [{ healthcheck: { test: ["http://localhost:81"] } }, {}, "none"],
  [env({ PORT: "81" }), {}, "81,auto tcp"],
  [env({ PORT: "81" }), env({ PORT: "81" }), "none"],
  [{ container_name: "c" }, env({ X: "http://c:81/x" }), "81,auto http1 SIGCONT"],
  [{}, { links: ["a:c"], ...runs("curl http://c:81") }, "81,auto http1 SIGCONT"],
  [{}, env({ X: "http://a" }), "none"],
  [{}, env({ X: "https://a:81" }), "81,auto tcp"],
  [{}, env({ GRPC_URL: "http://a:81" }), "81,auto tcp"],
  [{ expose: ["8025"] }, env({ MAIL_HOST: "a", MAIL_PORT: "1025" }), "1025,8025,auto tcp"],
  [{}, env({ URL: "http://a:4711@c", LOGIN: "a:4711", X: "http://a.org:81", Y: null }), "none"],
  [{ labels: { "traefik.http.services.a.loadBalancer.server.port": "81" } }, {}, "81,auto tcp"],
  [{ expose: ["80", "81/udp"] }, {}, "none"],
  [WEB, env({ X: "udp://a:81" }), "none"],
])("the service %j beside %j gets: %s", async (a, b, expected) => {
  const { labels, stop_signal } = (await generate({ a, b })).written.a;
  const words = [labels["weir.mesh/port"], labels["weir.mesh/protocol"], stop_signal];
  expect(words.join(" ").trim()).toBe(expected);
});

test("a service without a known port lets the agent find its ports if it loses its networks", async () => {
  const { written } = await generate({ a: {} }, { isMeshOnly: true });
  expect(written.a.labels["weir.mesh/port"]).toBe("auto");
});

test.each<[string, object]>([
  ["network-mode", { network_mode: "host" }],
  ["internal-network", { networks: { inner: null } }],
  ["provider", { provider: {} }],
  ["docker-api", { image: "docker.io/library/traefik:v3" }],
  ["docker-api", { volumes: [{ type: "tmpfs" }, { source: "/var/run/docker.sock" }] }],
  ["traefik-network", { labels: ROUTED, networks: { default: null, proxy: null } }],
  ["own-address", runs("serve --bind $$(hostname -i)")],
  ["own-address", { healthcheck: { test: ["CMD-SHELL", "curl $$(hostname --ip-address)"] } }],
  ["other-driver", { ...WEB, networks: { default: null, lan: null } }],
  ["host-name-moves", { ...WEB, networks: { zone: null } }],
  ["already-configured", { labels: { "weir.mesh/service": "a" } }],
])("a service is left out with the finding %s", async (id, a) => {
  const { written, found } = await generate({ a, b: {} });
  expect([Object.keys(written), found[id]]).toEqual([["b"], "a"]);
});

test.each<[string, object, string]>([
  ["networks-joined", { networks: { front: null } }, "a,b"],
  ["other-projects", {}, "b"],
  ["source-address", {}, "b"],
  ["traefik-label", { labels: ROUTED }, "a"],
  ["image-missing", {}, "a"],
  ["port-unknown", {}, "a"],
  ["protocol-unknown", { expose: ["81"] }, "a"],
  ["udp-ports", { expose: ["81/udp"] }, "a"],
  ["too-many-ports", { expose: ["100-116"] }, "a"],
  ["shared-namespace", { network_mode: "service:b" }, "b"],
  ["published-ports", { ports: [{ target: 80 }] }, "a"],
  ["own-dns", { dns: ["10.0.0.2"] }, "a"],
  ["link-aliases", { links: ["b:c"] }, "a"],
  ["address-spoofing", { cap_add: ["CAP_NET_ADMIN"] }, "a"],
  ["net-raw-dropped", { privileged: true }, "b"],
])("the finding %s names its services", async (id, a, names) => {
  expect((await generate({ a, b: { image: "app" } })).found[id]).toBe(names);
});

const BOTH = { networks: { default: null, proxy: null } };

test.each<[object, object, string | undefined]>([
  [{}, {}, undefined],
  [BOTH, {}, undefined],
  [{ labels: ROUTED }, {}, "shop_default"],
  [{ networks: { proxy: null } }, {}, "proxy"],
  [{ networks: { proxy: null }, labels: { "traefik.enable": "false" } }, {}, undefined],
  [{ ...BOTH, labels: { "traefik.docker.network": "proxy" } }, {}, "proxy"],
  [{ labels: { "traefik.docker.network": "default" } }, {}, "shop_default"],
  [{ ...BOTH, labels: ROUTED }, { image: "traefik", networks: { proxy: null } }, "proxy"],
  [{}, { image: "traefik", network_mode: "host" }, "shop_default"],
  [{}, { image: "edge", command: ["--providers.docker"] }, "shop_default"],
  [{}, { image: "edge", volumes: [{ source: "/run/docker.sock" }] }, "shop_default"],
  [BOTH, { ...BOTH, image: "traefik", command: ["--providers.docker.network=proxy"] }, "proxy"],
  [
    BOTH,
    { ...BOTH, image: "traefik", ...env({ TRAEFIK_PROVIDERS_DOCKER_NETWORK: "proxy" }) },
    "proxy",
  ],
])("Traefik finds the service %j beside %j on the network %s", async (a, b, network) => {
  for (const isMeshOnly of [false, true]) {
    const { written, plan } = await generate({ a: { ...WEB, ...a }, b }, { isMeshOnly });
    expect(written.a.labels["traefik.docker.network"]).toBe(network);
    if (network) expect(plan.members[0]?.keptNetworks.map(({ name }) => name)).toContain(network);
  }
});

test("a server keeps the address of its host name wherever it is called directly", async () => {
  const services = {
    inner: { ...WEB, networks: { back: null } },
    web: { ...WEB, networks: { front: null, back: null } },
    proxy: { image: "traefik", networks: { front: null } },
    everywhere: { image: "app", networks: { front: null } },
    db: { image: "postgres", networks: { back: null } },
    apart: WEB,
  };
  const host = new FakeComposeHost();
  host.versions = { engine: "26.1.5", compose: "2.26.1" };
  const leftOut = async (name: string) => {
    const { found } = await generate(services, { name, host });
    return found["host-name-moves"] && `${found["outside-callers"]},${found["host-name-moves"]}`;
  };
  expect([await leftOut("zoo"), await leftOut("shop")]).toEqual(["inner,web", undefined]);
  host.versions = { engine: "28.0.0", compose: "2.33.1" };
  expect([await leftOut("zoo"), await leftOut("shop")]).toEqual(["inner,web", "inner,web"]);
});

const PUBLISHED = { ports: [{ target: 3000 }] };
const STATIC = { networks: { default: { ipv4_address: "172.20.0.5" } } };

test.each<[string, object, object, boolean]>([
  ["26.1.5", PUBLISHED, {}, true],
  ["27.5.1", PUBLISHED, { name: "zoo" }, true],
  ["26.1.5", { ...PUBLISHED, ...STATIC }, {}, true],
  ["26.1.5", { ...PUBLISHED, ...STATIC }, { name: "zoo" }, false],
  ["26.1.5", { labels: ROUTED }, { name: "zoo" }, false],
  ["25.0.6", PUBLISHED, {}, false],
  ["28.5.2", PUBLISHED, {}, false],
  ["28.5.2", WEB, {}, true],
  ["28.5.2", PUBLISHED, { isMeshOnly: true }, true],
  ["28.5.2", PUBLISHED, { included: ["a"] }, true],
  ["28.5.2", { ...PUBLISHED, image: "next" }, {}, true],
  ["28.5.2", { ...PUBLISHED, image: "next", ...env({ HOSTNAME: "a" }) }, {}, false],
  ["28.5.2", { ...PUBLISHED, ...env({ HOSTNAME: "0.0.0.0" }) }, {}, true],
  ["28.5.2", { ...PUBLISHED, image: "proxy" }, {}, true],
  ["28.5.2", { ...PUBLISHED, ...runs("uvicorn --host 0.0.0.0") }, {}, true],
  ["28.5.2", { ...PUBLISHED, ...runs("rails s -b 0.0.0.0") }, {}, true],
  ["28.5.2", { ...PUBLISHED, ...runs("serve 0.0.0.0:3000") }, {}, true],
  ["28.5.2", { ...PUBLISHED, ...runs("serve --allow 0.0.0.0/0 10.0.0.0") }, {}, false],
  ["28.5.2", { ...PUBLISHED, ...runs("gunicorn -b :8000 & node server.js") }, {}, false],
  [
    "28.5.2",
    { ...PUBLISHED, image: "redis", ...runs("redis-server --bind $$HOSTNAME") },
    {},
    false,
  ],
  ["28.5.2", runs("node server.js --worker 2"), {}, false],
  ["28.5.2", runs("node /srv/worker/queue-api.js"), {}, false],
  ["28.5.2", runs("prisma migrate deploy && node server.js"), {}, false],
  ["28.5.2", runs("node server.js & node worker.js"), {}, false],
  ["28.5.2", runs("./migrate.sh node server.js"), {}, false],
  ["28.5.2", runs("python manage.py migrate"), {}, true],
  ["28.5.2", runs("node dist/worker.js"), {}, true],
  ["28.5.2", runs("celery -A shop beat"), {}, true],
])("on Engine %s, the service %j with %j joins: %s", async (engine, a, options, joins) => {
  const host = new FakeComposeHost();
  host.versions = { engine, compose: "2.33.1" };
  const { written, found } = await generate({ a, "mail-worker": {} }, { host, ...options });
  expect(["a" in written, found["host-name-moves"]]).toEqual([joins, joins ? undefined : "a"]);
});

test("only the end of a service's name shows a worker", async () => {
  const host = new FakeComposeHost();
  host.versions = { engine: "28.5.2", compose: "2.33.1" };
  const { found } = await generate({ "queue-api": {}, worker_2: {} }, { host });
  expect(found["host-name-moves"]).toBe("queue-api");
});

test("a service is left out if Traefik could use several of its networks", async () => {
  const { found } = await generate({
    a: { ...BOTH, labels: ROUTED },
    b: { ...BOTH, image: "traefik" },
    c: {},
  });
  expect(found["traefik-network"]).toBe("a");
});

test.each([
  ["bridge\n", undefined],
  ["macvlan\n", "a"],
])("the engine says that an external network has the driver %j", async (driver, leftOut) => {
  const host = new FakeComposeHost();
  host.drivers = { proxy: driver };
  const { found } = await generate({ a: { ...WEB, ...BOTH }, b: {} }, { host });
  expect(found["other-driver"]).toBe(leftOut);
});

test("an ordinary project gets only the general findings", async () => {
  const { found } = await generate({
    a: { image: "app", links: ["b", "b:b"] },
    b: { image: "custom" },
  });
  expect(Object.keys(found).join(" ")).toBe(
    "source-address other-projects shared-networks net-raw-dropped outside-names http-timeout stop-signal",
  );
});

test("the host's firewall, its search domains and the service limits are reported", async () => {
  const host = new FakeComposeHost();
  host.files["/etc/ufw/ufw.conf"] = "ENABLED=yes\n";
  host.files["/etc/resolv.conf"] = "search corp\n";
  const { found } = await generate({ a: {}, b: {}, c: {}, d: {} }, { host });
  for (const id of ["firewall", "host-search-domains", "token-limit", "agent-limit"])
    expect(found[id], id).toBe("a,b,c,d");
});

test("names are valid and distinct across services and projects", async () => {
  const names = [
    "a_b",
    "a-b",
    "A.b",
    "_",
    "x".repeat(70),
    "x".repeat(71),
    "1e3",
    "null",
    "default",
  ];
  const { plan, written } = await generate(Object.fromEntries(names.map((name) => [name, {}])));
  expect(Object.keys(written)).toEqual(names);
  const projects = await Promise.all(names.map((name) => generate({ a: {} }, { name })));
  const namespaces = projects.map((one) => one.plan.namespace);
  for (const chosen of [plan.members.map(({ label }) => label.slice("shop/".length)), namespaces])
    expect(new Set(chosen.filter(isName)).size).toBe(names.length);
  expect(namespaces).not.toContain("default");
});

test("a service keeps its own settings as text, and its secrets stay out", async () => {
  const own = { dns: ["10.0.0.2"], dns_search: ["corp"], dns_opt: ["ndots:3"], privileged: true };
  const { text, written, findings } = await generate({
    a: { ...WEB, ...own, ...env({ URL: "http://me:secret@b:81" }), stop_signal: "$A $$B\n}" },
    b: {},
  });
  expect(text).toContain("dns: !override [10.87.0.1, 10.0.0.2]");
  expect(text).toContain("dns_search: !override [weir, corp]");
  expect(written.a).toMatchObject({
    networks: ["default", "weir-mesh"],
    dns_opt: [],
    cap_drop: [],
    labels: { "weir.mesh/stop-signal": "$$A $$B\n}" },
  });
  expect(text + JSON.stringify(findings)).not.toContain("secret");
});

test.each([
  ["28.0.0", "v2.33.1", true],
  ["29.1.0", "5.5.1", true],
  ["28.0.0", "2.26.1-4", false],
  ["26.1.5", "5.5.1", false],
])(
  "with Docker %s and Compose %s, a late network gets priority: %s",
  async (engine, compose, isSet) => {
    const host = new FakeComposeHost();
    host.versions = { engine, compose };
    const { text, found } = await generate({ a: { image: "app" } }, { name: "zoo", host });
    expect([text.includes("gw_priority: -1"), "network-order" in found]).toEqual([isSet, !isSet]);
  },
);

test("--mesh-only moves the aliases of a removed network, and repeats the settings of a kept one", async () => {
  const networks = { default: { aliases: ["api"] }, proxy: { priority: 1 } };
  const { text } = await generate({ a: { ...WEB, networks }, b: {} }, { isMeshOnly: true });
  expect(text).toContain("!override { proxy: { priority: 1 }, weir-mesh: { aliases: [api] } }");
  expect(text).toContain("networks: !override [weir-mesh]");
});

test.each<[string, object]>([
  ["pre-start-hooks", { pre_start: [{}] }],
  ["udp-ports", { expose: ["81/udp"] }],
  ["shared-networks", { networks: { default: { ipv4_address: "10.0.0.2" } } }],
])("--mesh-only keeps a network that is still needed, and reports %s", async (id, b) => {
  const { written, found } = await generate({ a: WEB, b }, { isMeshOnly: true });
  expect(written.a.networks).toEqual(["default", "weir-mesh"]);
  expect(found[id]).toContain("b");
});
