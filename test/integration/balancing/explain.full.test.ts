import { join } from "node:path";
import { request } from "undici";
import { beforeEach, expect, test } from "vitest";
import type { ServiceExplanation } from "../../../src/api/service-explanation.ts";
import type { RunningAgent } from "../../../src/apps/agent/main.ts";
import { reportLoad } from "../../../src/apps/library/main.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { writeTokens } from "../../support/identity/secure-server.ts";
import { startLoadLoop } from "../../support/load/start-load.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aControlPlaneServer, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

/** Tests `weir explain` and `weir top` as processes, against a real control plane and agent. */

let controlPlane: { address: string; stop(): Promise<void> };

beforeEach(async () => {
  controlPlane = await aControlPlaneServer();
});

/** Registers an instance that answers with its id. */
async function anInstance(id: string, service = "orders"): Promise<void> {
  const { server, port } = await aServer((_request, response) => response.end(id));
  reportLoad(server);
  await registerEndpoint(controlPlane.address, id, port, { service });
}

async function ask(agent: RunningAgent, headers: Record<string, string> = {}): Promise<string> {
  const options = { headers: { host: "orders.weir", ...headers } };
  const { body } = await request(`http://${agent.listenAddress}/`, options);
  return body.text();
}

async function weir(args: readonly string[], env: Record<string, string> = {}) {
  const running = new WeirProcess(args, { env: { WEIR_SERVER: controlPlane.address, ...env } });
  return { exit: await running.exited, out: running.stdout, said: running.stderr };
}

async function explainAsJson(...args: readonly string[]): Promise<ServiceExplanation> {
  const { exit, out, said } = await weir(["explain", "orders", "-o", "json", ...args]);
  expect(exit, said).toBe(0);
  return JSON.parse(out);
}

test("weir explain shows an agent's live statistics, or the control plane's prediction", async () => {
  await anInstance("good");
  await registerEndpoint(controlPlane.address, "dead", await freePort());
  const agent = await anAgent(controlPlane.address, "subscribe: [orders]");
  for (let i = 0; i < 20; i++) expect(await ask(agent)).toBe("good");

  const live = await explainAsJson("--agent", agent.adminAddress);
  expect(live).toMatchObject({ service: "default/orders", policy: "adaptive" });
  expect(live.list).toMatchObject({ source: "replica", problem: "" });
  expect(live.endpoints).toMatchObject([
    {
      id: "dead",
      probability: 0,
      reason: { by: "ejected", why: expect.stringContaining("ECONNREFUSED") },
      ejection: { endsInMs: null },
    },
    {
      id: "good",
      probability: 1,
      reason: null,
      measured: { inFlight: 0, successRate: 1 },
      report: { errorRate: 0 },
    },
  ]);

  const planned = await explainAsJson();
  const chances = planned.endpoints.map(({ id, measured, probability }) => {
    expect(measured).toBeNull();
    return [id, probability.toFixed(1)];
  });
  expect(chances).toEqual([
    ["dead", "0.5"],
    ["good", "0.5"],
  ]);

  const { out, said } = await weir(["explain", "orders", "--agent", agent.adminAddress]);
  expect(out).toMatch(/^dead .* this agent cannot connect to it: .*ECONNREFUSED/m);
  expect(out).toMatch(/^good +127\.0\.0\.1:\d+ +100 % +healthy /m);
  expect(said).toMatch(/from replica \S+, changed .* ago/);
});

test("weir explain --client shows the endpoint that requests with that key reach", async () => {
  for (const id of ["a", "b", "c", "d"]) await anInstance(id);
  const settings = "subscribe: [orders]\npolicy: source_hash\nhashOn: header:x-user\n";
  const agent = await anAgent(controlPlane.address, settings);
  for (const user of ["ann", "bob", "eve"]) {
    const answered = await ask(agent, { "x-user": user });
    const { endpoints, hashOn } = await explainAsJson(
      "--agent",
      agent.adminAddress,
      "--client",
      user,
    );
    expect(hashOn).toBe("header:x-user");
    const picked = endpoints.filter(({ probability }) => probability === 1);
    expect(picked.map(({ id }) => id)).toEqual([answered]);
  }
});

test("weir explain reports that an endpoint lacks the configured port", async () => {
  await anInstance("a");
  const agent = await anAgent(
    controlPlane.address,
    "services: [{ name: orders, port: web }]\nsubscribe: [orders]\n",
  );
  expect(await ask(agent)).toContain('has no port "web"');
  const { endpoints } = await explainAsJson("--agent", agent.adminAddress);
  expect(endpoints).toMatchObject([{ probability: 1, reason: { by: "port" } }]);
});

test("without a control plane, weir explain shows the age of the agent's saved endpoint list", async () => {
  await anInstance("a");
  const stateDir = scratchFolder();
  const first = await anAgent(controlPlane.address, "subscribe: [orders]", { stateDir });
  await ask(first);
  await first.stop();
  await controlPlane.stop();
  const second = await anAgent(controlPlane.address, "subscribe: [orders]", { stateDir });
  const { list } = await explainAsJson("--agent", second.adminAddress);
  expect(list.source).toBe("disk");
  expect(list.problem).toContain("control plane");
  expect(list.ageMs).toBeGreaterThan(0);
});

test("weir top shows the traffic that an agent sends to each endpoint", async () => {
  await anInstance("a");
  await anInstance("b");
  const agent = await anAgent(controlPlane.address, "subscribe: [orders]");
  await ask(agent);
  const load = startLoadLoop({ pauseMs: 0 }, () => ask(agent));
  const asJson = await weir(["top", "orders", "--agent", agent.adminAddress, "-o", "json"]);
  const asTable = await weir(["top", "--agent", agent.adminAddress]);
  await load.finish();
  const [service] = JSON.parse(asJson.out).services;
  expect(service).toMatchObject({ service: "default/orders", successRate: 1, ejections: 0 });
  const rates = service.endpoints.map(
    (one: { requestsPerSecond: number }) => one.requestsPerSecond,
  );
  expect(rates).toEqual([...rates].sort((one, other) => other - one));
  expect(rates[0] + rates[1]).toBeCloseTo(service.requestsPerSecond, 0);
  expect(service.requestsPerSecond).toBeGreaterThan(0);
  expect(asTable.out).toMatch(/^SERVICE +REQ\/S .*\ndefault\/orders +[\d.]+ +100 % .*\n {2}[ab] /);
});

test("weir explain needs a token and the CA for an agent that uses TLS and tokens", async () => {
  await anInstance("a");
  const folder = scratchFolder();
  const ca = new TestCa(folder);
  const { cert: tlsCert, key: tlsKey } = ca.issue();
  const token = "ops-0123456789abcdef";
  const tokenFile = writeTokens(join(folder, "tokens"), `ops:${token}`);
  const agent = await anAgent(controlPlane.address, "subscribe: [orders]", {
    tlsCert,
    tlsKey,
    tokenFile,
  });
  const command = ["explain", "orders", "--agent", agent.adminAddress];
  const without = await weir([...command, "--ca", ca.path]);
  expect(without).toMatchObject({ exit: 5, said: expect.stringContaining("give a token") });
  const plain = await weir(command, { WEIR_TOKEN: token });
  expect(plain).toMatchObject({ exit: 4, said: expect.stringContaining("--ca FILE") });
  const { exit, out } = await weir([...command, "--ca", ca.path], { WEIR_TOKEN: token });
  expect(exit).toBe(0);
  expect(out).toContain("100 %");
});

test("weir explain and weir top report each failure with advice and a specific exit code", async () => {
  await anInstance("a");
  const { adminAddress } = await anAgent(controlPlane.address, "subscribe: [orders]");
  const closed = `127.0.0.1:${await freePort()}`;
  const cases = [
    { args: ["missing"], exit: 3, says: /no instance is registered for default\/missing/ },
    {
      args: ["missing", "--agent", adminAddress],
      exit: 3,
      says: /knows no service default\/missing/,
    },
    { args: ["orders", "--agent", closed], exit: 4, says: /cannot reach an agent at .*--agent/ },
    { args: ["orders", "--client", "10.0.0.1"], exit: 2, says: /balanced by adaptive/ },
    {
      args: ["orders", "--client", "10.0.0.1", "--agent", adminAddress],
      exit: 2,
      says: /balanced by adaptive/,
    },
  ];
  for (const { args, exit, says } of cases) {
    const ended = await weir(["explain", ...args]);
    expect(ended.said).toMatch(says);
    expect(ended.exit).toBe(exit);
  }
  expect(await weir(["top", "missing", "--agent", adminAddress])).toMatchObject({ exit: 3 });
  expect(await weir(["top", "--agent", closed])).toMatchObject({ exit: 4 });
});
