import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { aControlPlaneServer, aMesh, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";

/** Builds a registration body as Eureka clients send it. `npm run test:clients` tests the real clients. */

function anInstance(port: number): string {
  const address = { hostName: "127.0.0.1", ipAddr: "127.0.0.1", port: { $: port } };
  return JSON.stringify({ instance: { instanceId: "greeter-1", status: "UP", ...address } });
}

test("Eureka clients and Weir clients discover each other's instances", async () => {
  const server = await aControlPlaneServer({ eureka: "127.0.0.1:0" });
  const { port } = await aServer((_request, response) => response.end("hello"));
  const url = `http://${server.compatListeners.eureka}/eureka/apps`;
  const answer = await fetch(`${url}/GREETER`, { method: "POST", body: anInstance(port) });
  expect(answer.status).toBe(204);

  const mesh = await aMesh(server.address);
  expect(await (await mesh.fetch("http://greeter.weir/")).text()).toBe("hello");

  await registerEndpoint(server.address, "o-1", 5001);
  const list = await fetch(url);
  expect(list.headers.get("content-encoding")).toBe("gzip");
  expect(await list.text()).toContain("<instanceId>o-1</instanceId><app>ORDERS</app>");
});

test("an unsettled server answers Eureka queries with 503, unless it has restored its saved state", async () => {
  const settings = { eureka: "127.0.0.1:0", stateDir: scratchFolder(), settleAfter: "30s" };
  const first = await aControlPlaneServer(settings);
  const url = `http://${first.compatListeners.eureka}/eureka/apps`;
  await fetch(`${url}/GREETER`, { method: "POST", body: anInstance(5001) });
  expect((await fetch(url)).status).toBe(503);
  await first.stop();
  const second = await aControlPlaneServer(settings);
  const list = await fetch(`http://${second.compatListeners.eureka}/eureka/apps`);
  expect(await list.text()).toContain("<instanceId>greeter-1</instanceId>");
});

test("the password in a Eureka URL is accepted as a token", async () => {
  const tokenFile = join(scratchFolder(), "tokens");
  writeFileSync(tokenFile, "shop:a-long-and-secret-token\n", { mode: 0o600 });
  const server = await aControlPlaneServer({ eureka: "127.0.0.1:0", tokenFile });
  const url = `http://${server.compatListeners.eureka}/eureka/apps`;
  expect((await fetch(url)).status).toBe(403);
  const authorization = `Basic ${btoa("weir:a-long-and-secret-token")}`;
  expect((await fetch(url, { headers: { authorization } })).status).toBe(200);
});
