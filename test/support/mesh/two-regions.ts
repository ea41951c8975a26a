import { connect } from "node:net";
import { onTestFinished, vi } from "vitest";
import { gatewayConfigFrom } from "../../../src/apps/agent/gateway/config.ts";
import { runGateway } from "../../../src/apps/agent/gateway/main.ts";
import type { RegionSpec } from "../../../src/apps/control-plane/regions/core/region-spec.ts";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import { freePort } from "../harness/free-port.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { waitUntil } from "../harness/wait-until.ts";
import { joinRegions, startRegion, type TestRegion } from "../identity/regions.ts";
import { EchoClient } from "../proxy/echo-client.ts";
import { startGrpcEchoServers } from "../proxy/echo-server.ts";
import { sendRequestTo } from "../proxy/http-client.ts";
import { startTcpService } from "../proxy/tcp-service.ts";
import { anAgent } from "./agent.ts";
import { closeAfterTest } from "./joined-mesh.ts";
import { aServer } from "./mesh.ts";

export const IMPORT_HOST = "orders--us.weir";

/** Members spread their renewals after a rotation over a tenth of this time. */
const LEAF_LIFE_MS = 120_000;

const EXPIRY = /^weir_agent_certificate_exp.*/m;

const metricsAt = async (admin: string) => (await fetch(`http://${admin}/metrics`)).text();

/** Returns the settings with which a program joins the region as `service`. */
export async function joinAs(region: TestRegion, service: string) {
  return { join: await region.token("service", [`default/${service}`]), stateDir: scratchFolder() };
}

export async function applyIn(region: TestRegion, kind: string, name: string, spec: object) {
  const resource = {
    name: { kind, namespace: "default", name },
    spec: JSON.stringify(spec),
    etag: "",
    revision: 0n,
    changedAt: undefined,
    changedBy: "",
  };
  await region.api().resources.applyResources({
    resources: [resource],
    validateOnly: false,
    requestId: "",
    sources: [],
  });
}

async function startRelay(region: TestRegion, more: object) {
  const address = `127.0.0.1:${await freePort()}`;
  const ports = { relay: address, admin: "127.0.0.1:0", controlPlane: region.address };
  const flags = { ...ports, ...(await joinAs(region, "relay")), closeTimeout: "100ms", ...more };
  const start = () => runGateway(gatewayConfigFrom({ flags, env: {} }));
  let gateway = await start();
  onTestFinished(() => gateway.stop());
  return {
    address,
    metrics: () => metricsAt(gateway.adminAddress),
    async restart() {
      await gateway.stop();
      gateway = await start();
    },
  };
}

/** Starts the permissive region us, which exports `orders` to the services `web` and `edge` of eu. */
export async function twoRegions(way: "direct" | "relay", relayFlags: object = {}) {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
  const us = await startRegion("us", {
    leafLifeMs: LEAF_LIFE_MS,
    mode: "permissive",
    trustDomain: way === "relay" ? "weir" : "us",
  });
  const eu = await startRegion("eu", { leafLifeMs: LEAF_LIFE_MS });
  const relay = way === "relay" ? await startRelay(us, relayFlags) : undefined;
  const spec: RegionSpec = { export: ["orders"], callers: ["web", "edge"], relay: relay?.address };
  await joinRegions(us, eu, spec, {});
  const admins: string[] = [];
  const agentOf = async (region: TestRegion, service: string, settings: object) => {
    const flags = {
      ...(await joinAs(region, service)),
      drainDeadline: "0s",
      closeTimeout: "100ms",
    };
    const agent = await anAgent(region.address, JSON.stringify(settings), flags);
    admins.push(agent.adminAddress);
    return agent;
  };
  return {
    us,
    eu,
    relay,
    /** Returns a text for each agent that changes when the agent renews its certificate. */
    expiries: () => Promise.all(admins.map(async (one) => EXPIRY.exec(await metricsAt(one))?.[0])),
    /** Starts an instance in us, whose HTTP, gRPC and TCP ports answer with its id. */
    async instance(id: string, service = "orders") {
      const http = await aServer(({ headers }, response) =>
        response.setHeader("seen", JSON.stringify(headers)).end(id),
      );
      const [grpc] = await startGrpcEchoServers(id);
      const tcp = await startTcpService((socket) =>
        socket.on("data", () => socket.write(id)).on("end", () => socket.end()),
      );
      const ports = [
        { name: "http", port: http.port },
        { name: "grpc", port: grpc.port, protocol: "grpc" },
        { name: "tcp", port: tcp.port, protocol: "tcp" },
      ];
      await agentOf(us, service, { instances: [{ service, id, ports, probe: { none: true } }] });
      const lease = { namespace: "default", service, instanceId: id, registrationId: "" };
      const drain = (deadlineMs: number) => us.api().registry.drain({ lease, deadlineMs });
      return { tcp, drain };
    },
    /** Starts an agent in eu, and waits until it knows `count` instances of us. */
    async caller(service: string, count = 1, more: object = {}) {
      const tcp = [{ listen: "127.0.0.1:0", service: "orders--us" }];
      const agent = await agentOf(eu, service, {
        subscribe: ["orders--us"],
        tcp,
        keepTcpPortsOpen: true,
        ...more,
      });
      await waitUntil("the import", async () => {
        const page = await (await fetch(`http://${agent.adminAddress}/endpoints`)).text();
        return JSON.parse(page).services[0]?.endpoints.length === count;
      });
      const post = {
        method: "POST",
        body: "x",
        headers: { host: IMPORT_HOST, "x-weir-caller-region": "forged" },
      };
      return {
        post: () => sendRequestTo(splitHostPort(agent.listenAddress), post),
        grpc: new EchoClient(agent.listenAddress, { "grpc.default_authority": IMPORT_HOST }),
        connect: () =>
          closeAfterTest(
            connect({ ...splitHostPort(agent.tcpAddresses[0] ?? ""), allowHalfOpen: true }),
          ),
      };
    },
  };
}
