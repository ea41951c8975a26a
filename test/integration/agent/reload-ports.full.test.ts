import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { runAgent } from "../../../src/apps/agent/main.ts";
import { listen } from "../../../src/shared/listener/listen.ts";
import { freeAddress, freePort } from "../../support/harness/free-port.ts";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aControlPlaneServer, aServer } from "../../support/mesh/mesh.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { aCollector } from "../../support/telemetry/collector.ts";

const aProgram = async (name: string) => (await aServer((_, response) => response.end(name))).port;

async function aReloadedAgent(settings: object) {
  const { address: controlPlane } = await aControlPlaneServer();
  const port = await freePort();
  const flags = {
    controlPlane,
    listen: `127.0.0.1:${port}`,
    admin: "127.0.0.1:0",
    stateDir: scratchFolder(),
    insecure: true,
  };
  const agent = await anAgent(controlPlane, JSON.stringify(settings), flags);
  return {
    agent,
    reload: (wanted: object) =>
      agent.reload(agentConfigFrom({ flags, env: {}, fileText: JSON.stringify(wanted) })),
    call: (path = "/") =>
      sendRequestTo({ port }, { path, method: "POST", headers: { host: "app.weir" } }).then(
        ({ body }) => body,
      ),
  };
}

test("after a reload changes the program's port, the agent uses the old port until the new one listens", async () => {
  const [inbound, next] = [await freeAddress(), await freePort()];
  const first = { service: "app", id: "app", port: await aProgram("first"), inbound };
  const { reload, call } = await aReloadedAgent({ instances: [first] });
  await waitUntil(async () => expect(await call()).toBe("first"));
  await expect(reload({ instances: [{ ...first, service: "other" }] })).rejects.toThrow(
    "callers of default/app use the inbound port",
  );

  await reload({ instances: [{ ...first, port: next }] });
  expect([await call(), await call(), await call()]).toEqual(["first", "first", "first"]);
  const { server } = await aServer((_, response) => response.end("second"));
  await once(server.close(), "close");
  server.listen(next, "127.0.0.1");
  await waitUntil(async () => expect(await call()).toBe("second"));
});

test("after a reload to a program that never starts, the agent can still drain the previous program", async () => {
  let finish: (() => void) | undefined;
  const { port } = await aServer(({ url }, response) => {
    if (url === "/slow") finish = () => response.end("finished");
    else response.end("first");
  });
  const first = { service: "app", id: "app", port, inbound: await freeAddress() };
  const moved = { instances: [{ ...first, port: await freePort(), inbound: await freeAddress() }] };
  const { agent, reload, call } = await aReloadedAgent({ instances: [first] });
  const registration = async () => (await fetch(`http://${agent.adminAddress}/serving`)).text();
  await waitUntil(async () => expect(await call()).toBe("first"));
  await reload(moved);
  expect(await reload({ instances: [first] })).toMatchObject({ applied: ["instances"] });
  await waitUntil(async () => expect(await registration()).toBe("serving\n"));

  await reload(moved);
  const slow = call("/slow");
  await waitUntil(() => expect(finish).toBeDefined());
  const left = agent.leave();
  await waitUntil(async () =>
    expect(await (await fetch(`http://${agent.adminAddress}/endpoints`)).text()).toContain(
      '"draining"',
    ),
  );
  finish?.();
  expect(await slow).toBe("finished");
  await left;
});

test("a reload can change the service of a port that is bound by host name", async () => {
  const port = await freePort();
  const tcp = (service: string) => ({ tcp: [{ listen: `localhost:${port}`, service }] });
  const { reload } = await aReloadedAgent(tcp("a"));
  expect((await reload(tcp("b"))).applied).toContain("tcp");
  const twice = {
    ...tcp("c"),
    instances: [{ service: "app", port: 1, inbound: `localhost:${port}` }],
  };
  await expect(reload(twice)).rejects.toThrow("two listeners have the address");
});

test.runIf(IS_LINUX)(
  "a reload can move a port from a TCP listener to a named upstream",
  async () => {
    const port = await freePort();
    const { agent, reload } = await aReloadedAgent({
      tcp: [{ listen: `0.0.0.0:${port}`, service: "db" }],
      upstream: [`cache:${await freePort()}`],
    });
    await reload({ upstream: [`db:${port}`] });
    expect(agent.upstreams?.placed).toMatchObject([{ listen: expect.stringMatching(/^127\./) }]);
  },
);

test("a connection that arrives before a listener is ready loses no data", async () => {
  const committed = Promise.withResolvers<void>();
  const options = { name: "test", flag: "", serveAfter: committed.promise };
  const listener = await listen("127.0.0.1:0", options, (socket) => {
    let heard = "";
    socket.on("data", (bytes) => (heard += bytes)).on("end", () => socket.end(`heard [${heard}]`));
  });
  onTestFinished(() => listener.stop());
  const clients = ["", "hello"].map((words) =>
    connect(Number(listener.bound.split(":")[1]), "127.0.0.1").end(words),
  );
  await Promise.all(clients.map((client) => once(client, "finish")));
  // Connections are accepted and read in later turns of the event loop.
  for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
  committed.resolve();
  expect(await Promise.all(clients.map((client) => text(client)))).toEqual([
    "heard []",
    "heard [hello]",
  ]);
});

test.runIf(IS_LINUX)(
  "a restart removes the names of former upstreams from the hosts file",
  async () => {
    const { address } = await aControlPlaneServer();
    const stateDir = scratchFolder();
    const hosts = () => readFileSync(join(stateDir, "hosts"), "utf8");
    await (await anAgent(address, `upstream: ["ledger:${await freePort()}"]`, { stateDir })).stop();
    expect(hosts()).toContain("ledger");
    await anAgent(address, "", { stateDir });
    expect(hosts()).not.toContain("ledger");
  },
);

test("the same agent gets the default port after a restart, whichever agent starts first", async () => {
  const [{ address: controlPlane }, authority] = [
    await aControlPlaneServer(),
    await testAuthority(),
  ];
  const [listen, folder, port] = [await freeAddress(), scratchFolder(), await aProgram("any")];
  const ownerAfter = async (...services: string[]) => {
    const agents = [];
    for (const service of services) {
      const flags = {
        controlPlane,
        service,
        port: String(port),
        admin: "127.0.0.1:0",
        drainDeadline: "0s",
        stateDir: join(folder, service),
      };
      // A free port stands in for the default port, which other tests may be using.
      const config = { ...agentConfigFrom({ flags, env: {} }), listen };
      const agent = await runAgent(config, "test", {
        identity: await authority.identity(service),
        movesDefaultPorts: true,
      });
      onTestFinished(agent.stop);
      agents.push(agent);
    }
    const owner = services[agents.findIndex(({ listenAddress }) => listenAddress === listen)];
    await Promise.all(agents.map((agent) => agent.stop()));
    return owner;
  };
  expect(await ownerAfter("web", "cart")).toBe("web");
  expect(await ownerAfter("cart", "web")).toBe("web");
});

test("an agent reload applies new trace, locality and pool settings", async () => {
  const instances = [{ service: "app", id: "app", port: await aProgram("first") }];
  const { agent, reload, call } = await aReloadedAgent({ instances });
  const collector = await aCollector();
  await waitUntil(async () => expect(await call()).toBe("first"));
  const changed = {
    traces: collector.url,
    traceRate: 1,
    locality: { zone: "north" },
    pool: { maxEndpoints: 12 },
  };
  expect((await reload({ instances, ...changed })).needRestart).toEqual([]);
  await waitUntil(async () =>
    expect(await (await fetch(`http://${agent.adminAddress}/endpoints`)).text()).toContain("north"),
  );
  await waitUntil(async () => expect(await call()).toBe("first"));
  await reload({ instances });
  await waitUntil(() => expect(collector.spans.length).toBeGreaterThan(0));
});
