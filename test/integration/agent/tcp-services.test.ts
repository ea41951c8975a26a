import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { PUBLIC_REQUEST_HEADER } from "../../../src/proxy/core/public-request.ts";
import { interfaceAddresses } from "../../../src/shared/network/interface-addresses.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import {
  aMeshWithIdentities,
  closeAfterTest,
  TCP_DEFAULTS_YAML,
} from "../../support/mesh/joined-mesh.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { runCommand } from "../../support/programs/run-command.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import {
  echoSocket,
  readUntilEnd,
  readUntilText,
  startTcpService,
} from "../../support/proxy/tcp-service.ts";

const ca = await testAuthority();
const [web, orders] = [await ca.identity("web"), await ca.identity("orders")];

const OWN_ADDRESS =
  interfaceAddresses().find(
    ({ family, address }) => family === "IPv4" && !address.startsWith("127."),
  )?.address ?? "127.0.0.6";

const greeter = async (text: string) => (await startTcpService((socket) => socket.end(text))).port;
const responseOrErrorCodeFrom = (port: number) =>
  readUntilEnd(connect(port, "127.0.0.1")).then(String, ({ code }) => code);
const settings = (more: object) => JSON.stringify({ timeouts: { connect: "20s" }, ...more });
const page = async ({ adminAddress }: { adminAddress: string }, path: string) =>
  (await fetch(`http://${adminAddress}${path}`)).text();

test("an agent's `upstream` setting selects a service's port by number or by name, even behind an inbound port", async () => {
  const mesh = await aMeshWithIdentities();
  const site = async (name: string) => ({
    name,
    port: (await aServer((_, response) => response.end(name))).port,
  });
  const [api, admin] = [await site("api"), await site("admin")];
  const ports = [api, admin, { name: "data", port: await greeter("data"), protocol: "tcp" }];
  await mesh.agent(
    orders,
    settings({ instances: [{ service: "orders", id: "o", ports, probe: { none: true } }] }),
  );
  const [data, wrong, closed] = [await freePort(), await freePort(), await freePort()];
  const upstream = [
    `orders:${api.port}`,
    `orders:${admin.port}`,
    `orders:data=127.0.0.1:${data}`,
    `orders:none=127.0.0.1:${closed}/tcp`,
    `orders:none=127.0.0.1:${wrong}`,
  ];
  const caller = await mesh.agent(web, settings({ upstream }));
  await caller.sees();
  for (const { name, port } of [api, admin])
    expect((await caller.ask({ headers: { host: `orders:${port}` } })).body).toBe(name);
  expect([await responseOrErrorCodeFrom(data), await responseOrErrorCodeFrom(closed)]).toEqual([
    "data",
    "ECONNREFUSED",
  ]);
  expect((await sendRequestTo({ port: wrong })).body).toContain(
    'has no port "none", only: api, admin, data',
  );
});

test("an upstream that names one instance reaches only that instance", async () => {
  const mesh = await aMeshWithIdentities();
  const [first, second, local] = [
    await greeter("first"),
    await greeter("second"),
    await freePort(),
  ];
  await mesh.beside(orders, first, TCP_DEFAULTS_YAML);
  const standby = await mesh.beside(orders, second, `${TCP_DEFAULTS_YAML}, priority: 1`);
  await (
    await mesh.agent(web, settings({ upstream: [`orders@o-${second}=127.0.0.1:${local}`] }))
  ).sees(2);
  expect([
    await responseOrErrorCodeFrom(local),
    await responseOrErrorCodeFrom(local),
    await responseOrErrorCodeFrom(local),
  ]).toEqual(["second", "second", "second"]);
  await standby.stop();
  await waitUntil(async () => expect(await responseOrErrorCodeFrom(local)).toBe("ECONNREFUSED"));
});

test.runIf(IS_LINUX).each([
  ["an upstream", (at: string) => ({ upstream: [`orders=${at}/tcp`] })],
  ["a tcp entry", (listen: string) => ({ tcp: [{ listen, service: "orders" }] })],
  [
    "an agent with workers [full]",
    (at: string) => ({ upstream: [`orders=${at}/tcp`], workers: 2 }),
  ],
])(
  "a TCP upstream's port refuses connections while the service has no instance: %s [full]",
  async (_, declare) => {
    const [mesh, port] = [await aMeshWithIdentities(), await freePort()];
    const text = settings(declare(`127.0.0.1:${port}`));
    const caller = await mesh.agent(web, text);
    await waitUntil(async () => expect(await responseOrErrorCodeFrom(port)).toBe("ECONNREFUSED"));
    expect(await page(caller, "/metrics")).toContain(
      'weir_agent_upstream_closed{service="default/orders"} 1',
    );
    await expect(mesh.agent(orders, text)).rejects.toThrow(`port ${port} is in use`);
    const database = await mesh.beside(orders, await greeter("hello"), TCP_DEFAULTS_YAML);
    await waitUntil(async () => expect(await responseOrErrorCodeFrom(port)).toBe("hello"));
    await database.stop();
    await waitUntil(async () => expect(await responseOrErrorCodeFrom(port)).toBe("ECONNREFUSED"));
  },
);

test("an agent is not ready while another program occupies an upstream port that the agent must reopen [full]", async () => {
  const [mesh, port] = [await aMeshWithIdentities(), await freePort()];
  const caller = await mesh.agent(web, settings({ upstream: [`orders=127.0.0.1:${port}/tcp`] }));
  await waitUntil(async () => expect(await responseOrErrorCodeFrom(port)).toBe("ECONNREFUSED"));
  const stranger = createServer().listen(port, "127.0.0.1");
  onTestFinished(() => void stranger.close());
  await once(stranger, "listening");
  await mesh.beside(orders, await greeter("hello"), TCP_DEFAULTS_YAML);
  await waitUntil(() => expect(caller.whyNotReady().join()).toContain(`port ${port} is in use`));
  stranger.close();
  await waitUntil(async () => expect(await responseOrErrorCodeFrom(port)).toBe("hello"));
  expect(caller.whyNotReady()).toEqual([]);
});

test.runIf(IS_LINUX).each([
  ["", OWN_ADDRESS, "machine"],
  [", address: localhost", OWN_ADDRESS, "machine"],
  [", sourceAddress: 127.0.0.1", "127.0.0.1", "127.0.0.1"],
  [", sourceAddress: 127.0.0.2", "127.0.0.2", "127.0.0.2"],
])(
  "with the extra settings %j, a database sees the source address %s",
  async (more, seen, label) => {
    const [mesh, port] = [await aMeshWithIdentities(), await freePort()];
    const database = await startTcpService((socket) => socket.end(String(socket.remoteAddress)));
    await mesh.beside(orders, database.port, TCP_DEFAULTS_YAML + more);
    const caller = await mesh.agent(web, settings({ upstream: [`orders=127.0.0.1:${port}`] }));
    await caller.sees();
    expect(await responseOrErrorCodeFrom(port)).toBe(seen);
    expect(await page(caller, "/endpoints")).toMatch(new RegExp(`"weir-source": ?"${label}"`));
  },
);

test.runIf(IS_LINUX).each([
  ["", OWN_ADDRESS],
  ["sourceAddress: 127.0.0.2", "127.0.0.2"],
])(
  "with the extra settings %j, an HTTP server sees a caller at %s, whatever the caller claims",
  async (more, ofCaller) => {
    const mesh = await aMeshWithIdentities();
    const { port } = await aServer(({ socket }, response) => response.end(socket.remoteAddress));
    await mesh.beside(orders, port, more);
    const caller = await mesh.agent(web);
    await caller.sees();
    const seen = async (headers = {}) => String((await caller.ask({ headers })).body);
    const forwarded = { "x-forwarded-for": "127.0.0.1", "x-forwarded-proto": "https" };
    expect([
      await seen(),
      await seen({ [PUBLIC_REQUEST_HEADER]: "1" }),
      await seen(forwarded),
    ]).toEqual([ofCaller, ofCaller, ofCaller]);
  },
);

test.each([
  ["sourceAddress: 127.0.0.2, inbound: none", "has no effect"],
  ["sourceAddress: 192.0.2.1", "is not an address of this machine"],
  ["sourceAddress: '::1'", "cannot reach the application at 127.0.0.1"],
  ["sourceAddress: 0.0.0.0", "is not an IP address of this machine"],
])("an agent rejects the instance settings %s [full]", async (more, message) => {
  await expect((await aMeshWithIdentities()).beside(orders, 1, more)).rejects.toThrow(message);
});

test.each([
  ["db:5432=127.0.0.1:1", "the name of a port"],
  ["db:=127.0.0.1:1", "the name of a port"],
  ["db@=127.0.0.1:1", "an instance id"],
  ["db:5432/udp", "is no upstream"],
])("an agent rejects the invalid upstream setting %s", (upstream, message) => {
  expect(() => agentConfigFrom({ flags: { upstream }, env: {} })).toThrow(message);
});

test("the agent loses no bytes when a transfer ends exactly on a TLS record boundary [full]", async () => {
  const mesh = await aMeshWithIdentities();
  await mesh.beside(orders, (await startTcpService(echoSocket)).port, TCP_DEFAULTS_YAML);
  const caller = await mesh.agent(
    web,
    settings({ tcp: [{ listen: "127.0.0.1:0", service: "orders" }] }),
  );
  await caller.sees();
  const echoed = [1, 3, 512, 513].map(async (records) => {
    const sent = Buffer.alloc(records * 16_384, `a pattern of ${records} records.`);
    return (await readUntilEnd(caller.connect().end(sent))).equals(sent);
  });
  expect(await Promise.all(echoed)).toEqual([true, true, true, true]);
});

test("when the primary returns, connections that named the standby instance stay open [full]", async () => {
  const mesh = await aMeshWithIdentities();
  const [primary, standby] = [await startTcpService(echoSocket), await startTcpService(echoSocket)];
  const [any, only] = [await freePort(), await freePort()];
  await mesh.beside(orders, standby.port, `${TCP_DEFAULTS_YAML}, priority: 1`);
  const upstream = [`orders=127.0.0.1:${any}`, `orders@o-${standby.port}=127.0.0.1:${only}`];
  const caller = await mesh.agent(web, settings({ upstream, closeConnectionsOn: ["failback"] }));
  await caller.sees();
  const [moved, pinned] = [
    closeAfterTest(connect(any, "127.0.0.1")),
    closeAfterTest(connect(only, "127.0.0.1")),
  ];
  const echoed = (socket: Socket) => socket.write("x") && readUntilText(socket, "x");
  await Promise.all([moved, pinned].map(echoed));
  await mesh.beside(orders, primary.port, TCP_DEFAULTS_YAML);
  await waitUntil(() => expect(moved.destroyed).toBe(true));
  expect(await echoed(pinned)).toBe("x");
  expect(await page(caller, "/metrics")).toMatch(/outcomes_total.*outcome="success".* 1$/m);
});

test("a TCP caller that the access rules deny counts as refused [full]", async () => {
  const mesh = await aMeshWithIdentities();
  await mesh.beside(orders, await greeter("hello"), TCP_DEFAULTS_YAML);
  const caller = await mesh.agent(
    web,
    settings({ tcp: [{ listen: "127.0.0.1:0", service: "orders" }] }),
  );
  await caller.sees();
  await mesh.apply("Access", { allow: [] });
  await expect(readUntilEnd(caller.connect())).rejects.toThrow("ECONNRESET");
  expect(await page(caller, "/metrics")).toMatch(/outcomes_total.*outcome="refused".* 1$/m);
});

test("a connection to the standby stays open while only the primary's agent, not its application, is up [full]", async () => {
  const mesh = await aMeshWithIdentities();
  const [primaryPort, local] = [await freePort(), await freePort()];
  const standby = await startTcpService(echoSocket);
  await mesh.beside(orders, primaryPort, TCP_DEFAULTS_YAML);
  await mesh.beside(orders, standby.port, `${TCP_DEFAULTS_YAML}, priority: 1`);
  const upstream = [`orders=127.0.0.1:${local}`];
  const caller = await mesh.agent(web, settings({ upstream, closeConnectionsOn: ["failback"] }));
  await caller.sees(2);
  const client = closeAfterTest(connect(local, "127.0.0.1"));
  client.write("1");
  await readUntilText(client, "1");
  const sinceMs = performance.now();
  await waitUntil("the first probe has passed", () => performance.now() - sinceMs > 1_500);
  expect(client.destroyed).toBe(false);
  const primary = createServer((socket) => socket.on("error", () => undefined).resume());
  onTestFinished(() => void primary.close());
  primary.listen(primaryPort, "127.0.0.1");
  await waitUntil("the connection to the standby is closed", () => client.destroyed);
});

test.runIf(IS_LINUX)(
  "an agent keeps an upstream's port reserved while the service has no instance [full]",
  async () => {
    const [mesh, port] = [await aMeshWithIdentities(), await freePort()];
    await mesh.agent(web, settings({ upstream: [`orders=127.0.0.1:${port}/tcp`] }));
    await waitUntil(
      "the port is closed",
      async () => (await responseOrErrorCodeFrom(port)) === "ECONNREFUSED",
    );
    // Bind with Perl: Node always sets SO_REUSEADDR, whereas the kernel's automatic port selection does not.
    const script = `use Socket; socket(S, PF_INET, SOCK_STREAM, 0); print bind(S, sockaddr_in(${port}, INADDR_LOOPBACK)) ? "free" : "bound"`;
    expect(await runCommand("perl", ["-e", script])).toBe("bound");
  },
);
