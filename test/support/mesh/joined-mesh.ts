import { connect, type Socket } from "node:net";
import { onTestFinished, vi } from "vitest";
import { weirGrpcServices } from "../../../src/api/grpc/weir-services.ts";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { runAgent } from "../../../src/apps/agent/main.ts";
import { resourceService } from "../../../src/apps/control-plane/resources/io/resource-server.ts";
import { updateEncoder } from "../../../src/discovery/wire/update.ts";
import type { MeshIdentity } from "../../../src/identity/mesh-identity.ts";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import type { ServiceKey } from "../../../src/shared/core/names.ts";
import { resourceKey } from "../../../src/shared/core/resource.ts";
import { HealthRegistry } from "../../../src/shared/grpc/server/health.ts";
import { startGrpcServer } from "../../../src/shared/grpc/server/server.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { aControlPlane } from "../control-plane/control-plane.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { freeAddress } from "../harness/free-port.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { waitUntil } from "../harness/wait-until.ts";
import { sendRequestTo, type TestRequestOptions } from "../proxy/http-client.ts";

export const WITHIN_MS = 20_000;

export const spiffeIdOf = (service: string) => `spiffe://weir/ns/default/svc/${service}`;

function once(stop: () => Promise<void>) {
  let stopped: Promise<void> | undefined;
  const call = () => {
    stopped ??= stop();
    return stopped;
  };
  onTestFinished(call);
  return call;
}

/** Starts a plaintext control plane, for agents whose identities the test creates and changes directly. */
export async function aMeshWithIdentities() {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
  const plane = aControlPlane(new FakeClock(), { clock: systemClock, encoder: updateEncoder });
  const others = [resourceService(plane.access.resources), ...plane.features.open.gateways.grpc()];
  const services = weirGrpcServices({ ...plane.access, health: new HealthRegistry(), others });
  const server = await startGrpcServer(await freeAddress(), services, {
    admission: new AdmissionQueues(),
  });
  const stop = once(async () => {
    await plane.stop();
    await server.stop();
  });
  const admins: string[] = [];
  const pageOf = async (admin: string, path: string) =>
    (await fetch(`http://${admin}${path}`)).text();

  /** Starts an agent that subscribes to `orders`. @param fileText the content of its settings file */
  async function agent(
    identity: MeshIdentity | undefined,
    fileText = "",
    stateDir = scratchFolder(),
  ) {
    const any = { listen: "127.0.0.1:0", admin: "127.0.0.1:0", drainDeadline: "0s" };
    const flags = {
      controlPlane: server.address,
      ...any,
      stateDir,
      namespace: "default",
      subscribe: "orders",
    };
    const config = agentConfigFrom({ flags, env: {}, fileText, filePath: "agent.yaml" });
    const running = await runAgent(config, "test", { identity });
    admins.push(running.adminAddress);
    const port = splitHostPort(running.listenAddress).port;
    const endpoints = async (): Promise<{ ports: { port: number }[] }[]> =>
      JSON.parse(await pageOf(running.adminAddress, "/endpoints")).services[0]?.endpoints ?? [];
    return {
      ...running,
      port,
      address: running.listenAddress,
      stateDir,
      stop: once(() => running.stop()),
      ask: (asked?: TestRequestOptions) => sendRequestTo({ port }, asked),
      /** Waits until the agent has `count` endpoints of `orders`. @returns the first port of each */
      async sees(count = 1) {
        await waitUntil("the endpoints", async () => (await endpoints()).length === count);
        return (await endpoints()).map(({ ports }) => ports[0]?.port ?? 0);
      },
      /** Connects to the agent's first TCP listener. */
      connect(): Socket {
        const { host, port } = splitHostPort(running.tcpAddresses[0] ?? "");
        return closeAfterTest(connect({ host, port, allowHalfOpen: true }));
      },
    };
  }

  /** Stores a resource, without waiting for any agent. */
  function store(kind: string, spec: object, name: string) {
    const key = resourceKey(kind, `default/${name}` as ServiceKey);
    const change = { key, changedBy: "test", changeId: crypto.randomUUID(), expected: "" };
    return plane.resources.store.write({ ...change, spec: JSON.stringify(spec) });
  }

  return {
    plane,
    store,
    address: server.address,
    stop,
    agent,
    /** Starts a sidecar agent for an `orders` instance. @param more extra YAML fields of the instance */
    beside: (identity: MeshIdentity | undefined, port: number, more = "", stateDir?: string) =>
      agent(
        identity,
        `instances: [{ service: orders, id: o-${port}, port: ${port}, probe: { none: true }, ${more} }]`,
        stateDir,
      ),
    /** Stores a resource of `orders`, and waits until all started agents have received it. */
    async apply(kind: string, spec: object, { name = "orders" } = {}) {
      const { revision } = await store(kind, spec, name);
      for (const admin of admins) {
        await waitUntil("the resource", async () => {
          const { resources } = JSON.parse(await pageOf(admin, "/resources"));
          return resources.some((one: { revision: number }) => one.revision === revision);
        });
      }
    },
  };
}

export function closeAfterTest<One extends Socket>(socket: One): One {
  onTestFinished(() => void socket.destroy());
  return socket.on("error", () => {});
}

export const waitForClose = (socket: { once(event: "close", listener: () => void): unknown }) =>
  new Promise<void>((resolve) => socket.once("close", resolve));

export const TCP_LISTENER_YAML = "tcp: [{ listen: '127.0.0.1:0', service: orders }]";
export const TCP_DEFAULTS_YAML = "defaults: { protocol: tcp }";
