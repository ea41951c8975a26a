import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { serverConfigFrom } from "../../../src/apps/control-plane/config.ts";
import { runServer } from "../../../src/apps/control-plane/main.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { writeTokens } from "../../support/identity/secure-server.ts";
import { aServer } from "../../support/mesh/mesh.ts";

const TOKEN = "0123456789abcdef0123456789abcdef";

/** Starts a server with a token-protected Consul API. @returns `ask`, which sends it a request, and `stop` */
async function aConsul(folder: string) {
  const ports = { listen: "127.0.0.1:0", admin: "127.0.0.1:0", consul: "127.0.0.1:0" };
  const tokenFile = writeTokens(join(folder, "tokens"), `shop:${TOKEN}`);
  const flags = { ...ports, stateDir: folder, settleAfter: "0s", tokenFile };
  const server = await runServer(serverConfigFrom({ flags, env: {} }).settings, "test");
  onTestFinished(() => server.stop());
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
