import { expect, onTestFinished, test } from "vitest";
import { anAgent } from "../../support/agent.ts";
import { ask } from "../../support/http-client.ts";
import { aControlPlaneServer, aServer } from "../../support/mesh.ts";
import { WeirProcess } from "../../support/weir-process.ts";

function weir(...args: string[]): WeirProcess {
  const running = new WeirProcess(args);
  onTestFinished(async () => void (await running.end("SIGKILL")));
  return running;
}

test("tap prints requests on both sides of the mesh, and stat shows their figures", async () => {
  const { address, adminAddress } = await aControlPlaneServer();
  const { port } = await aServer((request, response) => {
    response.writeHead(request.url?.startsWith("/bad") ? 500 : 200).end();
  });
  const instance = `service: orders, id: o-1, port: ${port}, probe: { none: true }`;
  const beside = await anAgent(address, `instances: [{ ${instance}, inbound: "127.0.0.1:0" }]`, {
    drainDeadline: "0s",
  });
  const agent = await anAgent(address, "subscribe: [orders]");
  const proxy = { port: Number(agent.listenAddress.split(":")[1]) };
  await expect.poll(async () => (await ask(proxy)).status).toBe(200);

  const sent = weir("tap", "orders", "--agent", agent.adminAddress);
  const received = weir("tap", "orders", "--agent", beside.adminAddress, "--failed", "-o", "json");
  await Promise.all([sent, received].map((tap) => tap.line(/requests to default\/orders/)));
  for (const path of ["/well?token=secret", "/bad?token=secret"]) await ask(proxy, { path });
  await sent.line(/^\S+ out GET \/well o-1 200 [\d.]+ms\n\S+ out GET \/bad o-1 500 [\d.]+ms$/m);
  await received.line(/\}\n/);
  expect(JSON.parse(received.stdout)).toMatchObject({ direction: "in", path: "/bad", status: 500 });
  expect(await Promise.all([sent.end("SIGINT"), received.end("SIGINT")])).toEqual([130, 130]);
  expect(sent.stdout).not.toContain("secret");

  const told = async () => (await fetch(`http://${adminAddress}/traffic?service=orders`)).text();
  await expect.poll(told).toMatch(/"failedShare": 0\.\d/);
  const table = weir("stat", "--server", address);
  const detail = weir("stat", "orders", "--server", address, "-o", "json");
  expect(await Promise.all([table.exited, detail.exited]), detail.stderr).toEqual([0, 0]);
  expect(table.stdout).toMatch(/^SERVICE .*\ndefault\/orders +1\/1 +[\d.]+ +[\d.]+ % /);
  const seen = JSON.parse(detail.stdout);
  expect(seen).toMatchObject({
    service: "default/orders",
    instances: [{ id: "o-1", state: "healthy" }],
    callers: [{ source: "" }],
  });
  expect(seen.requestsPerSecond).toBeGreaterThan(0);
  expect(seen.successRate).toBeLessThan(1);
});
