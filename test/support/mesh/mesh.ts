import { createServer, type RequestListener, type Server } from "node:http";
import { onTestFinished, vi } from "vitest";
import type { ControlPlaneApi } from "../../../src/api/control-plane-api.ts";
import { serverConfigFrom } from "../../../src/apps/control-plane/config.ts";
import { type RunningServer, runServer } from "../../../src/apps/control-plane/main.ts";
import { type ConnectOptions, Mesh } from "../../../src/apps/library/main.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import type { Protocol, ServiceDefaults } from "../../../src/shared/core/instance.ts";
import type { RegistrationId } from "../../../src/shared/core/names.ts";
import { quietLog } from "../control-plane/control-plane.ts";
import { freeAddress, listenOnFreePort } from "../harness/free-port.ts";
import { anInstance } from "../registry/builders.ts";

/** Runs a control plane in this process, until the test stops it or ends. @param more additional settings */
export async function aRunningServer(more: object = {}, version = "test"): Promise<RunningServer> {
  const ports = { listen: "127.0.0.1:0", admin: "127.0.0.1:0" };
  const flags = { ...ports, settleAfter: "0s", stateDir: "none", ...more };
  const server = await runServer(serverConfigFrom({ flags, env: {} }).settings, version);
  let stopped: Promise<void> | undefined;
  const stop = () => {
    stopped ??= server.stop();
    return stopped;
  };
  onTestFinished(stop);
  return { ...server, stop };
}

/** A silent `aRunningServer` on a reserved port, which a successor can use. @returns its addresses */
export async function aControlPlaneServer(more: Readonly<Record<string, string>> = {}) {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
  onTestFinished(() => void vi.unstubAllEnvs());
  const server = await aRunningServer({ listen: await freeAddress(), ...more });
  const { grpcAddress: address, adminAddress, compatListeners, stop } = server;
  return { address, adminAddress, compatListeners, stop };
}

/** A mesh that is closed when the test ends. */
export async function aMesh(controlPlane: string, more: ConnectOptions = {}): Promise<Mesh> {
  const mesh = await Mesh.connect({ controlPlane: [controlPlane], log: quietLog, ...more });
  onTestFinished(() => mesh.close(0));
  return mesh;
}

/** Starts a real HTTP server that closes when the test ends. */
export async function aServer(
  listener: RequestListener,
): Promise<{ server: Server; port: number }> {
  const server = createServer(listener);
  const port = await listenOnFreePort(server);
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return { server, port };
}

/** Registers an endpoint on this machine for 5 minutes, as an independent program would. */
export async function registerEndpoint(
  controlPlane: string,
  id: string,
  port: number,
  more: {
    readonly service?: string;
    readonly defaults?: ServiceDefaults;
    readonly protocol?: Protocol;
    readonly version?: string;
  } = {},
): Promise<ControlPlaneApi> {
  const api = connectApi(controlPlane);
  onTestFinished(() => api.close());
  const { service = "orders", defaults, protocol = "http1" } = more;
  const ports = [{ name: "http", port, protocol }];
  const process = `${id}-process` as RegistrationId;
  const labels =
    more.version === undefined ? {} : { metadata: new Map([["version", more.version]]) };
  const instance = anInstance({
    id,
    service,
    ports,
    leaseMs: 300_000,
    registrationId: process,
    ...labels,
  });
  await api.registry.register({ instance, defaults, leaseToken: new Uint8Array() });
  return api;
}
