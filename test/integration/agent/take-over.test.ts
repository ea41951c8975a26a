import { cpSync } from "node:fs";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { gatewayConfigFrom } from "../../../src/apps/agent/gateway/config.ts";
import { runGateway } from "../../../src/apps/agent/gateway/main.ts";
import { runAgent } from "../../../src/apps/agent/main.ts";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import { freeAddress } from "../../support/harness/free-port.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { aRoutedMesh } from "../../support/mesh/routed-mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

const OPEN = { rules: [{ name: "all", backends: [{ service: "orders" }] }] };
const CLOSED = { rules: [{ name: "all", backends: [{ service: "notice" }] }] };

/** A relay to the control plane that drops connections until it is opened. */
async function aClosedPathTo(address: string) {
  const path = { address: "", attempts: 0, isOpen: false };
  const server = createServer((client) => {
    path.attempts += 1;
    if (!path.isOpen) return void client.destroy();
    const replica = connect(splitHostPort(address)).on("error", () => client.destroy());
    client.on("close", () => replica.destroy());
    client.pipe(replica).pipe(client);
  });
  path.address = (await serveLocally(server)).address;
  return path;
}

/** Runs a proxy with a current Route, and keeps a state directory in which the previous Route is saved. */
async function aProxyWithOutdatedState(kind: "agent" | "gateway") {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
  const mesh = await aRoutedMesh();
  await mesh.instance("v1-open");
  await mesh.instance("v1-closed", "notice");
  await mesh.route(OPEN);
  const [listen, stateDir, outdated] = [await freeAddress(), scratchFolder(), scratchFolder()];
  const start = async (more: object, signal?: AbortSignal) => {
    const own =
      kind === "agent" ? { listen, subscribe: "orders" } : { http: listen, route: "orders" };
    const flags = { controlPlane: mesh.address, admin: "127.0.0.1:0", stateDir, ...own, ...more };
    const running = await (kind === "agent"
      ? runAgent(agentConfigFrom({ flags, env: {} }), "test", { signal })
      : runGateway(gatewayConfigFrom({ flags, env: {} }), "test", { signal }));
    onTestFinished(() => running.stop());
    return running;
  };
  const host = kind === "agent" ? "orders.weir" : "shop.example.com";
  /** Sends requests on new connections. @returns the instances that responded */
  const answers = async (count = 30) => {
    const found = new Set<string>();
    for (let i = 0; i < count; i++) {
      const socket = connect(splitHostPort(listen));
      socket.write(`GET / HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n\r\n`);
      const response = (await socket.toArray()).join("");
      found.add(/v1-\w+/.exec(response)?.[0] ?? response);
    }
    return [...found];
  };
  const first = await start({});
  await waitUntil(async () => expect(await answers(1)).toEqual(["v1-open"]));
  await first.stop();
  cpSync(stateDir, outdated, { recursive: true });
  await mesh.route(CLOSED);
  const old = await start({});
  await waitUntil(async () => expect(await answers(1)).toEqual(["v1-closed"]));
  const path = await aClosedPathTo(mesh.address);
  const takeOver = (more = {}, signal?: AbortSignal) =>
    start({ takeOver: true, controlPlane: path.address, stateDir: outdated, ...more }, signal);
  return { mesh, old, path, stateDir, takeOver, answers };
}

test.runIf(IS_LINUX).each(["agent", "gateway"] as const)(
  "a new %s serves nothing under its saved Route while the old one serves the current Route",
  async (kind) => {
    const { old, path, takeOver, answers } = await aProxyWithOutdatedState(kind);
    const starting = takeOver();
    await waitUntil("a second attempt to connect", () => path.attempts > 1);
    expect(await answers()).toEqual(["v1-closed"]);
    path.isOpen = true;
    await starting;
    await old.stop();
    expect(await answers()).toEqual(["v1-closed"]);
  },
);

test.runIf(IS_LINUX)(
  "without a control plane, a take-over can be cancelled, and continues from the last save once the old agent has stopped",
  async () => {
    const { mesh, old, path, stateDir, takeOver, answers } = await aProxyWithOutdatedState("agent");
    const stop = new AbortController();
    const cancelled = takeOver({}, stop.signal);
    await waitUntil("an attempt to connect", () => path.attempts > 0);
    stop.abort(new Error("stopped"));
    await expect(cancelled).rejects.toThrow("stopped");

    const { attempts } = path;
    const starting = takeOver({ stateDir });
    await waitUntil("an attempt to connect", () => path.attempts > attempts);
    await mesh.route({ rules: [{ name: "again", backends: [{ service: "orders" }] }] });
    await old.stop();
    await starting;
    expect(await answers()).toEqual(["v1-open"]);
  },
);

test.runIf(IS_LINUX)("an operator's drain outlasts a take-over", async () => {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
  const { address, api } = await aRoutedMesh();
  const { port } = await aServer((_, response) => response.end());
  const settings = `instances: [{ service: orders, id: one, port: ${port} }]`;
  const flags = { listen: await freeAddress(), stateDir: scratchFolder(), drainDeadline: "0s" };
  const service = { namespace: "default", service: "orders", metadata: new Map() };
  const listed = async () => (await api.registry.listInstances(service)).instances[0];
  const old = await anAgent(address, settings, flags);
  const { registrationId } = (await waitUntil("the instance", listed)).instance;
  await new WeirProcess(["drain", "orders", "one", "--server", address, "--deadline", "1s"]).exited;
  await anAgent(address, settings, { ...flags, takeOver: true });
  await waitUntil(
    "the new registration",
    async () => (await listed())?.instance.registrationId !== registrationId,
  );
  await old.stop();
  expect(await listed()).toMatchObject({ state: "draining" });
});
