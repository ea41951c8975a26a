import { join } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { writeTokens } from "../../support/identity/secure-server.ts";
import { aRunningServer, aServer } from "../../support/mesh/mesh.ts";

const TOKEN = "0123456789abcdef0123456789abcdef";

/** Starts a server with a token-protected Consul API. @returns `ask`, which sends it a request, and `stop` */
async function aConsul(folder: string, more: object = {}) {
  const tokenFile = writeTokens(join(folder, "tokens"), `shop:${TOKEN}`);
  const server = await aRunningServer({
    consul: "127.0.0.1:0",
    stateDir: folder,
    tokenFile,
    ...more,
  });
  const ask = (path: string, init: RequestInit = {}) =>
    fetch(`http://${server.compatListeners.consul}/v1/${path}`, {
      headers: { "x-consul-token": TOKEN, "content-type": "text/plain" },
      ...init,
    });
  return { ask, admin: server.adminAddress, stop: () => server.stop() };
}

test("an instance registered through the Consul API is health-checked and discoverable, even after a restart", async () => {
  const folder = scratchFolder();
  const program = await aServer((_request, response) => response.end("{}"));
  const { ask, stop } = await aConsul(folder);
  expect((await ask("catalog/services", { headers: {} })).status).toBe(403);
  const before = await ask("health/service/http-service?passing=1");
  expect(await before.json()).toEqual([]);
  const index = before.headers.get("x-consul-index");
  const waiting = ask(`health/service/http-service?passing=1&wait=60s&index=${index}`);
  const check = { http: `http://127.0.0.1:${program.port}/api/data`, interval: "10s" };
  const body = JSON.stringify({ name: "http-service", port: program.port, check });
  expect((await ask("agent/service/register", { method: "PUT", body })).status).toBe(200);
  expect(await (await waiting).json()).toMatchObject([
    {
      Service: { ID: "http-service", Port: program.port },
      Checks: [{ CheckID: "serfHealth" }, { Status: "passing" }],
    },
  ]);
  await stop();

  const restarted = await aConsul(folder);
  const services = await (await restarted.ask("agent/services")).json();
  expect(services).toMatchObject({ "http-service": { Port: program.port } });
  await restarted.ask("agent/service/deregister/http-service", { method: "PUT" });
  expect(await (await restarted.ask("agent/services")).json()).toEqual({});
});

test("the credentials of a Consul check appear on no admin page and in no API response", async () => {
  const { ask, admin } = await aConsul(scratchFolder());
  const { port } = await aServer((_request, response) => response.end());
  const Check = {
    HTTP: `http://127.0.0.1:${port}/`,
    Header: { "X-Key": ["hunter2"] },
    Interval: "10s",
  };
  await ask("agent/service/register", {
    method: "PUT",
    body: JSON.stringify({ Name: "web", Port: port, Check }),
  });
  const headers = { authorization: `Bearer ${TOKEN}` };
  const pages = ["instances", "endpoints", "events"].map((page) =>
    fetch(`http://${admin}/${page}?service=web`, { headers }),
  );
  for (const response of await Promise.all([
    ...pages,
    ask("agent/checks"),
    ask("health/service/web"),
  ])) {
    const text = await response.text();
    expect([text.includes("web"), text.includes("hunter2")]).toEqual([true, false]);
  }
});

test.each([
  [undefined, "dc1", ["dc1", ""], "dc2"],
  ["EU-West,eu", "eu-west", ["eu-west", "EU"], "dc1"],
])(
  "with --datacenter %s, the mesh is %s, and answers for no other datacenter",
  async (datacenter, name, own, other) => {
    const { ask } = await aConsul(scratchFolder(), { datacenter });
    const put = (path: string, body: object) =>
      ask(path, { method: "PUT", body: JSON.stringify(body) });
    const node = { Node: "n", Address: "127.0.0.1", Service: { Service: "db", Port: 1 } };
    expect((await put("catalog/register", { ...node, Datacenter: name })).status).toBe(200);
    // Consul's Go client adds its configured datacenter to every request, and a Consul agent ignores it here.
    const web = { Name: "web", Port: 2 };
    expect((await put(`agent/service/register?dc=${other}`, web)).status).toBe(200);
    const refused = [
      await ask(`health/service/db?dc=${other}`),
      await ask(`catalog/service/db?datacenter=${other}`),
      await put(`catalog/deregister?dc=${other}`, { Node: "n" }),
      await put("catalog/deregister", { Node: "n", Datacenter: other }),
      await put("catalog/register", { ...node, Node: "far", Datacenter: other }),
    ];
    for (const response of refused) {
      expect(response.status).toBe(400);
      expect(await response.text()).toMatch(new RegExp(`"${other}".*--datacenter`));
    }
    const elsewhere = [
      await ask("health/service/db?peer=far"),
      await ask("health/service/db?ns=staging"),
      await ask("health/service/db", {
        headers: { "x-consul-token": TOKEN, "x-consul-partition": "eu" },
      }),
      await put("agent/service/register?ns=staging", web),
      await ask("health/service/db?ns=default&partition=default"),
    ];
    expect(elsewhere.map(({ status }) => status)).toEqual([400, 400, 400, 400, 200]);
    const read = async (path: string): Promise<unknown> => (await ask(path)).json();
    const named = { Datacenter: name };
    for (const dc of own)
      expect(await read(`health/service/db?dc=${dc}`)).toMatchObject([{ Node: named }]);
    expect(await read("catalog/datacenters")).toEqual([name]);
    expect(await read("catalog/service/db")).toMatchObject([named]);
    expect(await read("catalog/node/n")).toMatchObject({ Node: named });
    expect(await read("agent/services")).toMatchObject({ web: named });
    expect(await read("agent/self")).toMatchObject({
      Config: named,
      Member: { Tags: { dc: name } },
    });
  },
);
