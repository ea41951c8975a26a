import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { gatewayConfigFrom } from "../../../src/apps/agent/gateway/config.ts";
import { runGateway } from "../../../src/apps/agent/gateway/main.ts";
import { runMachine } from "../../../src/apps/agent/machine/main.ts";
import { runAgent } from "../../../src/apps/agent/main.ts";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { aControlPlaneServer, aMesh, aServer } from "../../support/mesh/mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";

type Flags = Record<string, unknown>;

const ANY_PORT = "127.0.0.1:0";

const siteOf = async (text: string) => (await aServer((_, response) => response.end(text))).port;

/** Starts a mesh in which `orders` runs in `default` and in `staging`, and responds with its namespace. */
async function twoEnvironments(isSecured = true) {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
  const cluster = isSecured ? await startSecureCluster() : undefined;
  const { address } = cluster ?? (await aControlPlaneServer());
  const credentials = async (services: string[]) => ({
    stateDir: scratchFolder(),
    ...(cluster && { join: await cluster.token("service", services) }),
  });
  const library = async (services: string[], more = {}) =>
    aMesh(address, { ...(await credentials(services)), ...more });
  for (const namespace of ["default", "staging"]) {
    const mesh = await library([`${namespace}/orders`]);
    const service = isSecured ? "orders" : `${namespace}/orders`;
    await mesh.register({ service, port: await siteOf(namespace) });
  }
  const flagsOf = async (services: string[], more: Flags) => ({
    controlPlane: address,
    admin: ANY_PORT,
    ...(await credentials(services)),
    ...more,
  });
  async function agent(services: string[], more: Flags = {}, fileText = "") {
    const flags = await flagsOf(services, { listen: ANY_PORT, drainDeadline: "0s", ...more });
    const read = (text: string) => agentConfigFrom({ flags, env: {}, fileText: text });
    const running = await runAgent(read(fileText));
    onTestFinished(() => running.stop());
    const { port } = splitHostPort(running.listenAddress);
    return {
      call: async (host: string) => (await sendRequestTo({ port }, { headers: { host } })).body,
      reload: (text: string) => running.reload(read(text)),
    };
  }
  return { cluster: cluster as NonNullable<typeof cluster>, address, library, agent, flagsOf };
}

test("an agent calls short names in its identity's namespace, also in its settings and after a reload", async () => {
  const { agent } = await twoEnvironments();
  const routes = "routes: [{ pathPrefix: /, service: orders }]";
  const job = await agent(["staging/tests"], {}, routes);
  expect([await job.call("orders.weir"), await job.call("localhost")]).toEqual([
    "staging",
    "staging",
  ]);
  expect(await job.reload(`${routes}\npolicy: random`)).toMatchObject({ needRestart: [] });
  expect(await job.call("localhost")).toBe("staging");
});

test("--namespace overrides the identity's namespace", async () => {
  const { agent, library } = await twoEnvironments();
  const job = await agent(["staging/tests"], { namespace: "default" });
  expect(await job.call("orders.weir")).toBe("default");
  const mesh = await library(["default/web"], { namespace: "staging" });
  expect(await (await mesh.fetch("http://orders.weir/")).text()).toBe("staging");
});

test("a full name reaches another namespace", async () => {
  const { agent } = await twoEnvironments();
  expect(await (await agent(["staging/tests"])).call("orders.default.weir")).toBe("default");
});

test("an agent of several namespaces refuses short names, even beside a path route, and serves full names", async () => {
  const { agent } = await twoEnvironments();
  const both = ["default/web", "staging/web"];
  const job = await agent(both, {}, "routes: [{ pathPrefix: /, service: default/orders }]");
  expect(await job.call("orders.weir")).toContain("write orders.NAMESPACE.weir");
  expect(await job.call("orders.staging.weir")).toBe("staging");
  for (const flags of [{ subscribe: "orders" }, { upstream: ["orders:8080"] }])
    await expect(agent(both, flags)).rejects.toThrow("belongs to several namespaces");
});

test("a caller with only a bearer token must name the namespace, unless it has a service", async () => {
  const { cluster, address } = await twoEnvironments();
  const token = await cluster.token("service", ["staging/job"], { bearer: true });
  const [tokenFile, ca] = [join(scratchFolder(), "token"), join(scratchFolder(), "ca.pem")];
  writeFileSync(tokenFile, token);
  writeFileSync(ca, cluster.operator.trust().roots);
  const access = { controlPlaneTokenFile: tokenFile, controlPlaneTls: { ca } };
  const flags = { controlPlane: address, admin: ANY_PORT, listen: ANY_PORT };
  const agent = await runAgent(
    agentConfigFrom({ flags, env: {}, fileText: JSON.stringify(access) }),
  );
  onTestFinished(() => agent.stop());
  const { port } = splitHostPort(agent.listenAddress);
  const { body } = await sendRequestTo({ port }, { headers: { host: "orders.weir" } });
  expect(body).toContain("write orders.NAMESPACE.weir");

  const mesh = await aMesh(address, { token, tls: { ca } });
  await expect(mesh.pick("orders")).rejects.toThrow("has only a bearer token");
  await mesh.register({ service: "staging/job", port: await siteOf("job") });
  await expect(mesh.pick("absent")).rejects.toThrow("staging/absent");
});

test("without an identity, the own service decides, and removing it by a reload changes nothing", async () => {
  const { agent, library } = await twoEnvironments(false);
  const port = await siteOf("web");
  const web = await agent([], {}, `instances: [{ service: staging/web, id: a, port: ${port} }]`);
  expect(await web.call("orders.weir")).toBe("staging");
  expect(await web.reload("instances: []")).toMatchObject({ needRestart: [] });
  expect(await web.call("orders.weir")).toBe("staging");

  const mesh = await library([]);
  const call = async () => (await mesh.fetch("http://orders.weir/")).text();
  await mesh.register({ service: "staging/api", port });
  expect(await call()).toBe("staging");
  await mesh.register({ service: "api", port });
  await expect(call()).rejects.toThrow("belongs to several namespaces");
  await expect(mesh.pick("orders")).rejects.toThrow("write NAMESPACE/orders");
});

test("the library, a gateway and a machine agent use their identity's namespace", async () => {
  const { library, flagsOf } = await twoEnvironments();
  const mesh = await library(["staging/tests"], { subscribe: ["orders"] });
  expect(await (await mesh.fetch("http://orders.weir/")).text()).toBe("staging");

  const edge = await flagsOf(["staging/edge"], { route: "edge", http: ANY_PORT });
  const gateway = await runGateway(gatewayConfigFrom({ flags: edge, env: {} }));
  onTestFinished(() => gateway.stop());
  await waitUntil(() =>
    expect(gateway.whyNotReady().join()).toContain("staging/edge: check --route"),
  );

  const flags = await flagsOf(["staging/web"], {});
  const config = agentConfigFrom({ flags, env: {}, fileText: "programs: [{ service: web }]" });
  const machine = await runMachine(
    config.role === "machine" ? config : expect.unreachable(),
    "test",
  );
  onTestFinished(() => machine.stop());
  expect(machine.programs()).toMatchObject([{ service: "staging/web" }]);
});

test("commands use the namespace of a service's identity, and `default` for an operator", async () => {
  const { cluster, address } = await twoEnvironments();
  const folderOf = async (services: string[]) => {
    const folder = join(scratchFolder(), "identity");
    await cluster.joinWith(await cluster.token("service", services), folder);
    return folder;
  };
  const run = async (line: string, identity: string) => {
    const weir = new WeirProcess([...line.split(" "), "--server", address, "--identity", identity]);
    await weir.exited;
    return weir.stdout + weir.stderr;
  };
  const [staging, both] = [
    await folderOf(["staging/a"]),
    await folderOf(["default/a", "staging/a"]),
  ];
  const endpoints = "endpoints orders -o json";
  expect(await run(endpoints, staging)).toMatch(/"namespace": ?"staging"/);
  expect(await run(endpoints, cluster.operatorFolder)).toMatch(/"namespace": ?"default"/);
  expect(await run(endpoints, both)).toContain("write NAMESPACE/orders");
  expect(await run("xds bootstrap", staging)).toContain('"weir.namespace": "staging"');
}, 120_000);
