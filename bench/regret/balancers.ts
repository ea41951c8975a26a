/** Starts each balancer in front of all services, with a health check and its own means of noticing failed requests. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../test/support/harness/free-port.ts";
import { ensureProgramBundle } from "../../test/support/programs/built-program.ts";
import { sendRequestTo } from "../../test/support/proxy/http-client.ts";
import { startProgram, startReplica } from "../processes.ts";
import { balancer, startBalancers } from "../proxy/envoy.ts";
import { startConfiguredHaproxy } from "../proxy/haproxy.ts";
import type { ServedScenario } from "./servers.ts";

export interface Balancer {
  /** The port for the requests to each service, which also name the service in their `Host` header. */
  readonly ports: readonly number[];
  stop(): Promise<void>;
}

/** Runs a control plane and an agent with default settings. */
export async function startWeir(
  directory: string,
  services: readonly ServedScenario[],
): Promise<Balancer> {
  const [port, agentAdmin] = await freePorts(2);
  const weir = [process.execPath, ensureProgramBundle()];
  const server = await startReplica(weir, {
    stateDir: join(directory, "server"),
    settleAfter: "0s",
  });
  const instances = services.flatMap(({ name, primaryPort, backupPort }) =>
    [primaryPort, backupPort].map((one, priority) => ({
      service: name,
      id: `${name}-${priority}`,
      ports: [{ name: "main", port: one, protocol: "http1" }],
      priority,
      probe: { http: "/health" },
    })),
  );
  const config = join(directory, "agent.yaml");
  const addresses = { controlPlane: [server.address], listen: at(port), admin: at(agentAdmin) };
  const stateDir = join(directory, "agent");
  writeFileSync(config, JSON.stringify({ ...addresses, stateDir, instances }));
  const serves = async ({ name }: ServedScenario): Promise<boolean> =>
    (
      await sendRequestTo(
        { port: port ?? 0 },
        { path: "/health", headers: { host: `${name}.weir` } },
      )
    ).status === 200;
  const agent = await startProgram(
    "the agent",
    [...weir, "agent", "--config", config],
    at(port),
    async () => (await Promise.all(services.map(serves))).every(Boolean),
  );
  return {
    ports: services.map(() => port ?? 0),
    stop: () => agent.stop().then(server.stop),
  };
}

export async function startHaproxy(services: readonly ServedScenario[]): Promise<Balancer> {
  const ports = await freePorts(services.length);
  const sections = services.map(
    ({ name, primaryPort, backupPort }, index) => `listen ${name}
  bind ${at(ports[index])}
  server primary ${at(primaryPort)}
  server backup ${at(backupPort)} backup`,
  );
  const config = `global
  maxconn 4096
defaults
  mode http
  timeout connect 1s
  timeout client 1m
  timeout server 15s
  option httpchk GET /health
  default-server check observe layer7 on-error mark-down
${sections.join("\n")}
`;
  return { ports, stop: (await startConfiguredHaproxy(config, at(ports.at(-1)))).stop };
}

/** The health check always passes, and would end each ejection, so Envoy does better without one. */
export async function startEnvoy(services: readonly ServedScenario[]): Promise<Balancer> {
  const ports = await freePorts(services.length);
  const parts = services.map(({ primaryPort, backupPort }, index) =>
    balancer(
      [at(primaryPort), at(backupPort)],
      ports[index] ?? 0,
      { outlier_detection: { max_ejection_percent: 100 } },
      { hasPriorities: true },
    ),
  );
  return { ports, stop: (await startBalancers(parts, ports.at(-1) ?? 0)).stop };
}

async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await freePort());
  return ports;
}

function at(port: number | undefined): string {
  return `127.0.0.1:${port}`;
}
