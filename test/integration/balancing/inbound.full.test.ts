import { spawnSync } from "node:child_process";
import type { RequestListener } from "node:http";
import { request } from "undici";
import { expect, onTestFinished, test, vi } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { runAgent } from "../../../src/apps/agent/main.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aMesh, aServer } from "../../support/mesh/mesh.ts";
import { sendRequestTo, type TestRequestOptions } from "../../support/proxy/http-client.ts";

const hasPython = spawnSync("python3", ["--version"]).status === 0;

const REPORT = "endpoint-load-metrics";
const OPTIONS = "endpoint-load-metrics-format";

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}

/** @param instances entries for the service `orders`, in the syntax of the agent's settings file */
async function anAgent(controlPlane: string, instances: readonly string[] = []) {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
  const flags = {
    controlPlane,
    listen: "127.0.0.1:0",
    admin: "127.0.0.1:0",
    stateDir: scratchFolder(),
  };
  const entries = instances.map((of) => `\n  - { service: orders, ${of} }`).join("");
  const fileText = `subscribe: [orders]\ninstances: ${entries || "[]"}\n`;
  const config = agentConfigFrom({ flags, env: {}, fileText, filePath: "agent.yaml" });
  const agent = await runAgent(config, "test");
  onTestFinished(() => agent.stop());
  const proxy = { port: portOf(agent.listenAddress) };
  const admin = { port: portOf(agent.adminAddress) };
  return {
    stop: () => agent.stop(),
    ask: (asked: TestRequestOptions = {}) => sendRequestTo(proxy, asked),
    /** Waits for `count` instances, and returns their ports by instance id. */
    async ports(count: number): Promise<Record<string, number>> {
      let ports: [string, number][] = [];
      await waitUntil(`${count} instances`, async () => {
        const { body } = await sendRequestTo(admin, {
          path: "/endpoints",
          headers: { host: "localhost" },
        });
        const [service] = JSON.parse(body).services;
        ports = (service?.endpoints ?? []).map(
          (of: { id: string; ports: { port: number }[]; isPicked: boolean }) => [
            of.id,
            of.isPicked ? (of.ports[0]?.port ?? 0) : 0,
          ],
        );
        return ports.filter(([, port]) => port > 0).length === count;
      });
      return Object.fromEntries(ports);
    },
  };
}

/** Starts a program without mesh support, and returns the settings entry that puts it behind an inbound port. */
async function aProgramBehindInboundPort(
  id: string,
  listener: RequestListener,
  more = "probe: { none: true }",
) {
  const { server, port } = await aServer(listener);
  return { server, port, entry: `id: ${id}, port: ${port}, inbound: "127.0.0.1:0", ${more}` };
}

test.skipIf(!hasPython)(
  "the agent reports load on behalf of an unmodified Python program",
  async () => {
    const { address } = await aControlPlaneServer();
    const port = await freePort();
    const program = `
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        body = repr(sorted(name.lower() for name in self.headers)).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
ThreadingHTTPServer(("127.0.0.1", ${port}), Handler).serve_forever()`;
    new RunningProcess("python3", ["-c", program], { cwd: scratchFolder() });
    const probe = "probe: { http: /, interval: 50ms }";
    const agent = await anAgent(address, [
      `id: o-1, port: ${port}, inbound: "127.0.0.1:0", ${probe}`,
    ]);
    const { "o-1": registered } = await agent.ports(1);
    expect(registered).not.toBe(port);
    const through = await agent.ask();
    expect([through.status, through.headers[REPORT]]).toEqual([200, undefined]);
    expect(through.body).toContain("x-forwarded-for");
    expect(through.body).not.toContain(OPTIONS);
    const direct = await sendRequestTo(
      { port: registered ?? 0 },
      { headers: { [OPTIONS]: "TEXT" } },
    );
    expect(direct.headers[REPORT]).toMatch(
      /^TEXT application_utilization:[\d.]+,rps_fractional:[\d.]+,eps:0,named_metrics\.in_flight:0/,
    );
    expect(direct.body).not.toContain(OPTIONS);
  },
);

test("requests avoid the program that other clients keep busy", async () => {
  const { address } = await aControlPlaneServer();
  const waiting: (() => void)[] = [];
  const counts: Record<string, number> = { "o-1": 0, "o-2": 0, "o-3": 0 };
  const programs = await Promise.all(
    Object.keys(counts).map((id) =>
      aProgramBehindInboundPort(id, ({ url }, response) => {
        if (url === "/wait") waiting.push(() => response.end());
        else {
          counts[id] = (counts[id] ?? 0) + 1;
          response.end();
        }
      }),
    ),
  );
  const agent = await anAgent(
    address,
    programs.map(({ entry }) => entry),
  );
  const ports = await agent.ports(3);
  const other = Array.from({ length: 20 }, () => request(`http://127.0.0.1:${ports["o-1"]}/wait`));
  await waitUntil(() => expect(waiting.length).toBe(20));
  for (let i = 0; i < 100; i++) expect((await agent.ask()).status).toBe(200);
  expect(counts["o-1"]).toBeLessThan(10);
  for (const end of waiting) end();
  await Promise.all(other.map(async (answer) => (await answer).body.dump()));
});

test("when a program is down, every request goes to another instance", async () => {
  const { address } = await aControlPlaneServer();
  const [down, up] = await Promise.all([
    aProgramBehindInboundPort("o-1", (_, response) => response.end("one")),
    aProgramBehindInboundPort("o-2", (_, response) => response.end("two")),
  ]);
  await anAgent(address, [down.entry, up.entry]);
  const consumer = await anAgent(address);
  const mesh = await aMesh(address, { subscribe: ["orders"] });
  await consumer.ports(2);
  const post = () => consumer.ask({ method: "POST", body: "x" });
  const fetched = async () =>
    (await mesh.fetch("http://orders.weir/", { method: "POST", body: "x" })).text();
  const seen = new Set<string>();
  // Opens persistent connections to both inbound ports.
  while (seen.size < 4) {
    seen.add((await post()).body);
    seen.add(`mesh ${await fetched()}`);
  }
  down.server.closeAllConnections();
  await new Promise((resolve) => down.server.close(resolve));
  for (let i = 0; i < 30; i++) {
    expect([(await post()).body, await fetched()]).toEqual(["two", "two"]);
  }
});

test("a service's only instance receives requests again as soon as its program recovers", async () => {
  const { address } = await aControlPlaneServer();
  const program = await aProgramBehindInboundPort("o-1", (_, response) => response.end("one"));
  const agent = await anAgent(address, [program.entry]);
  await agent.ports(1);
  expect((await agent.ask()).body).toBe("one");
  program.server.closeAllConnections();
  await new Promise((resolve) => program.server.close(resolve));
  const { status, headers, body } = await agent.ask({ method: "POST" });
  expect([status, headers["x-weir-reason"], headers.connection]).toEqual([502, "UF", "close"]);
  expect(body).toContain("the agent beside it cannot connect to it");
  await new Promise<void>((resolve) => program.server.listen(program.port, "127.0.0.1", resolve));
  expect((await agent.ask()).body).toBe("one");
});

test("a stopping agent completes its inbound requests in flight", async () => {
  const { address } = await aControlPlaneServer();
  const { promise: asked, resolve: ask } = Promise.withResolvers<() => void>();
  const program = await aProgramBehindInboundPort("o-1", (_, response) =>
    ask(() => response.end("done")),
  );
  const provider = await anAgent(address, [program.entry]);
  const consumer = await anAgent(address);
  await consumer.ports(1);
  const answer = consumer.ask();
  const finish = await asked;
  const stopped = provider.stop();
  await new Promise((resolve) => setTimeout(resolve, 100));
  finish();
  expect((await answer).body).toBe("done");
  await stopped;
});

test("with inbound: auto, an agent forwards requests to its program from a port that the agent chooses", async () => {
  const { address } = await aControlPlaneServer();
  const { port } = await aServer((_, response) => response.end("hello"));
  const agent = await anAgent(address, [`id: o-1, port: ${port}, inbound: auto`]);
  const { "o-1": chosen = 0 } = await agent.ports(1);
  expect(chosen).not.toBe(port);
  const { body, headers } = await sendRequestTo(
    { port: chosen },
    { headers: { [OPTIONS]: "TEXT" } },
  );
  expect(body).toBe("hello");
  expect(headers[REPORT]).toContain("in_flight");
});
