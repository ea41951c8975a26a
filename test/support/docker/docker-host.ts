import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, vi } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import type { DockerConfig } from "../../../src/apps/agent/docker/config.ts";
import type { NetworkTool } from "../../../src/apps/agent/docker/io/host-network.ts";
import { HostProcesses } from "../../../src/apps/agent/docker/io/host-processes.ts";
import { runDockerAgent } from "../../../src/apps/agent/docker/main.ts";
import type { Instance } from "../../../src/shared/core/instance.ts";
import { freePort } from "../harness/free-port.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { waitUntil } from "../harness/wait-until.ts";
import { startSecureCluster } from "../identity/secure-cluster.ts";
import { postFrom, resolveFrom } from "./container-calls.ts";
import { type FakeContainer, FakeEngine } from "./fake-engine.ts";
import { FakeProc } from "./fake-proc.ts";

export function inProject(project: string, name: string, dependsOn = ""): Record<string, string> {
  const labels = Object.entries({ project, service: name, depends_on: dependsOn });
  return Object.fromEntries(labels.map(([key, value]) => [`com.docker.compose.${key}`, value]));
}

/** Starts a secured cluster, a fake engine, a Docker agent whose network rules are only recorded, and the caller `web`. */
export async function aDockerHost(
  nameServers: () => readonly string[] = () => [],
  serverFlags = {},
  authority: Parameters<typeof startSecureCluster>[0] = {},
) {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
  const [cluster, stateDir, port] = [
    await startSecureCluster(authority, serverFlags),
    scratchFolder(),
    await freePort(),
  ];
  // The agent's ports are fixed, so concurrent test runs need different subnets.
  const engine = new FakeEngine(join(stateDir, "docker.sock"), `127.${1 + (process.pid % 250)}`);
  await engine.start();
  onTestFinished(() => engine.stop());
  const token = await cluster.token("service", [
    "default/web",
    "default/orders",
    "staging/web",
    "staging/orders",
  ]);
  const flags = { docker: `${engine.prefix}.0.0/16`, join: token, admin: "127.0.0.1:0", stateDir };
  const config = (fileText = "", changes: Partial<typeof flags> = {}): DockerConfig =>
    agentConfigFrom({
      flags: { ...flags, ...changes },
      env: { DOCKER_HOST: `unix://${engine.socketPath}` },
      fileText,
    }) as DockerConfig;
  let [rules, portRules] = ["", ""];
  const proc = new FakeProc();
  const processes = new HostProcesses(proc.root);
  const networkTool = vi.fn<NetworkTool>(async (_, [verb], script) => {
    if (script?.includes("weir_ports_docker")) portRules = script;
    else rules = verb === "delete" ? "" : (script ?? rules);
    return "";
  });
  const startAgent = async (changes: Partial<typeof flags> = {}) => {
    const agent = await runDockerAgent(config("", changes), "test", {
      networkTool,
      isProven: async (address) => portRules.includes(address),
      nameServers,
      processes,
    });
    onTestFinished(() => agent.stop());
    return agent;
  };
  /** Returns the listener to which the first matching rule redirects a connection. */
  const redirected = (address: string, called = port): string =>
    new RegExp(`daddr ${address} tcp dport (?:${called}|1-65535) dnat ip to (\\S+)`).exec(
      rules,
    )?.[1] ?? "";
  const serve = async (
    { address }: FakeContainer,
    at: number,
    listener: RequestListener,
  ): Promise<void> => {
    const server = createServer(listener);
    await once(server.listen(at, address), "listening");
    onTestFinished(() => server.close().closeAllConnections());
  };
  const web = engine.container("web", 2, { service: "web" });
  web.play("create", "start");
  const api = cluster.api();
  return {
    cluster,
    engine,
    web,
    port,
    config,
    startAgent,
    networkTool,
    redirected,
    serve,
    /** Makes a container's process visible, from its next step on. @returns a function that sets its listening sockets */
    showProcess(container: FakeContainer): (ports: readonly number[], onLoopback?: number) => void {
      // The ids exceed Linux's limit, so no signal can reach a real process.
      const Pid = 2 ** 23 + Number(container.address.split(".")[3]);
      container.changes = { ...container.changes, State: { ...container.changes["State"], Pid } };
      proc.setProcess(Pid, container.id, container.address);
      const row = (address: string, at: number): string => `${address}:${at.toString(16)} 0:0 0A`;
      return (ports, onLoopback) =>
        proc.setSockets(
          Pid,
          "tcp",
          ...ports.map((at) => row("00000000", at)),
          ...(onLoopback === undefined ? [] : [row("0100007F", onLoopback)]),
        );
    },
    agent: await startAgent(),
    rules: (): string => rules,
    call: async (from: FakeContainer, name = "orders.weir", called = port): Promise<string> =>
      postFrom(from, redirected(await resolveFrom(from, name), called)),
    /** Starts a healthy container of `orders`, which by default responds with its name and its caller. */
    async run(
      name: string,
      host: number,
      more: {
        labels?: Record<string, string>;
        listener?: RequestListener;
        graceSeconds?: number;
      } = {},
    ): Promise<FakeContainer> {
      const container = engine.container(
        name,
        host,
        { service: "orders", port: String(port), ...more.labels },
        more.graceSeconds,
      );
      await serve(
        container,
        port,
        more.listener ??
          (({ headers }, response) => response.end(`${name} ${headers["x-weir-caller"]}`)),
      );
      container.play("create", "start", "healthy");
      return container;
    },
    /** Returns the registered instances of `orders`. */
    registered: async (): Promise<Instance[]> =>
      (
        await api.registry.listInstances({
          namespace: "default",
          metadata: new Map(),
          service: "orders",
        })
      ).instances.map(({ instance }) => instance),
    /** Waits until the registry lists exactly these instances of `orders`, each as `CONTAINER STATE`. */
    lists: (...expected: string[]): Promise<void> =>
      waitUntil(async () => {
        const { instances } = await api.registry.listInstances({
          namespace: "default",
          metadata: new Map(),
          service: "orders",
        });
        expect(
          instances.map(({ instance, state }) => `${instance.id.split("@")[0]} ${state}`).sort(),
        ).toEqual(expected);
      }),
  };
}
