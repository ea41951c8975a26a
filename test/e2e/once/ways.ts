/** The ways from a client to the application. Each has its own application, so that they can be tested side by side. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Mesh } from "../../../src/apps/library/main.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { findNginx } from "../../support/third-party/nginx.ts";
import { startAgent } from "../harness/agents.ts";
import { startControlPlane, startSecuredControlPlane } from "../harness/control-plane.ts";
import type { Stage } from "../harness/stage.ts";
import { type Client, payWithFetch } from "./clients.ts";
import { SERVICES } from "./scenarios.ts";

const APPLICATION = join(import.meta.dirname, "application.ts");

export interface Way {
  readonly name: string;
  /** The path of the application's ledger. */
  readonly ledger: string;
  /** Returns the base URL of a service. */
  urlOf(service: string): string;
  /** The only client of this way. Default: all clients use it. */
  readonly client?: Client;
  /** Resolves when a GET reaches the service. */
  reaches(service: string): Promise<unknown>;
}

type Ports = readonly (readonly [service: string, port: number])[];

type Front = Pick<Way, "urlOf" | "client"> & {
  readonly fetch?: (url: string) => Promise<Response>;
};

const FRONTS = { nginx, agent, "two-agents": twoAgents, inbound, gateway, library };

export function startWays(stage: Stage): Promise<Way[]> {
  const starts = Object.entries(FRONTS).map(async ([name, start]): Promise<Way> => {
    const ledger = join(stage.directory, `${name}.ledger`);
    await writeFile(ledger, "");
    const ports = await Promise.all(
      [...SERVICES.keys()].map(async (one) => [one, await freePort()] as const),
    );
    const args = ports.map(([service, port]) => `${port}=${SERVICES.get(service)}`);
    stage.spawnCommand(`${name}-application`, [process.execPath, APPLICATION, ledger, ...args]);
    const front: Front = await start(stage, name, ports);
    const reaches = (service: string): Promise<unknown> =>
      waitUntil(`${name} reaches ${service}`, async () => {
        const response = await (front.fetch ?? fetch)(`${front.urlOf(service)}/`);
        return (await response.text()) !== "" && response.ok;
      });
    for (const [service] of ports) await reaches(service);
    return { ...front, name, ledger, reaches };
  });
  return Promise.all(starts);
}

function byPrefix(origin: string): Front {
  return { urlOf: (service) => `${origin}/${service}` };
}

const ROUTES = [...SERVICES.keys()].map((service) => ({
  pathPrefix: `/${service}`,
  service,
  stripPrefix: true,
}));

function instancesOf(ports: Ports): { service: string; id: string; port: number }[] {
  return ports.map(([service, port]) => ({ service, id: service, port }));
}

/** Starts a control plane, and an agent that registers the instances. @returns the control plane's address */
async function openMesh(stage: Stage, name: string, instances: readonly object[]): Promise<string> {
  const { address } = await startControlPlane(stage, { name: `${name}-server`, settleAfter: "0s" });
  await startAgent(stage, { id: `${name}-host`, controlPlane: address, config: { instances } });
  return address;
}

/** nginx with its defaults opens a connection for each request. */
async function nginx(stage: Stage, name: string, ports: Ports): Promise<Front> {
  const binary = findNginx();
  if (binary === undefined)
    throw new Error("nginx is not installed; try: apt-get install nginx-light");
  const address = `127.0.0.1:${await freePort()}`;
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const configuration = `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off;
      ${paths.map((kind) => `${kind}_temp_path nginx-${kind};`).join(" ")}
      server {
        listen ${address};
        ${ports.map(([one, port]) => `location /${one}/ { proxy_pass http://127.0.0.1:${port}/; }`).join(" ")}
      }
    }`;
  await writeFile(join(stage.directory, "nginx.conf"), configuration);
  stage.spawnCommand(name, [binary, "-p", stage.directory, "-e", "stderr", "-c", "nginx.conf"]);
  return byPrefix(`http://${address}`);
}

async function agent(stage: Stage, name: string, ports: Ports): Promise<Front> {
  const controlPlane = await openMesh(stage, name, instancesOf(ports));
  const caller = await startAgent(stage, { id: name, controlPlane, config: { routes: ROUTES } });
  return byPrefix(caller.origin);
}

/** The agents use mutual TLS. */
async function twoAgents(stage: Stage, name: string, ports: Ports): Promise<Front> {
  const { address, weir } = await startSecuredControlPlane(stage, { name: `${name}-server` });
  const start = async (id: string, services: readonly string[], config: object) => {
    const join = await weir("token", "create", ...services.flatMap((one) => ["--service", one]));
    return startAgent(stage, { id, controlPlane: address, config: { ...config, join } });
  };
  await start(`${name}-host`, [...SERVICES.keys()], { instances: instancesOf(ports) });
  return byPrefix((await start(name, ["shop"], { routes: ROUTES })).origin);
}

/** A client without an agent calls the instance's agent, as a client of DNS or of another registry does. */
async function inbound(stage: Stage, name: string, ports: Ports): Promise<Front> {
  const instances = await Promise.all(
    instancesOf(ports).map(async (instance) => ({
      ...instance,
      inbound: `127.0.0.1:${await freePort()}`,
    })),
  );
  await openMesh(stage, name, instances);
  return { urlOf: (one) => `http://${instances.find(({ service }) => service === one)?.inbound}` };
}

async function gateway(stage: Stage, name: string, ports: Ports): Promise<Front> {
  const server = await openMesh(stage, name, instancesOf(ports));
  const rules = ports.map(([service]) => ({
    matches: [{ path: { prefix: `/${service}` } }],
    rewrite: { prefix: "/" },
    backends: [{ service }],
  }));
  const route = join(stage.directory, "edge.json");
  await writeFile(route, JSON.stringify({ kind: "Route", name: "edge", spec: { rules } }));
  await stage.commandOutput(["apply", "-f", route, "--server", server]);
  const http = `127.0.0.1:${await freePort()}`;
  const listeners = ["--http", http, "--admin", "127.0.0.1:0"];
  stage.weir(name, [
    "gateway",
    "--route",
    "edge",
    "--control-plane",
    server,
    ...listeners,
    "--state-dir",
    name,
  ]);
  return byPrefix(`http://${http}`);
}

async function library(stage: Stage, name: string, ports: Ports): Promise<Front> {
  const mesh = await Mesh.connect({
    controlPlane: await openMesh(stage, name, instancesOf(ports)),
  });
  stage.onClose(() => mesh.close());
  return {
    urlOf: (service) => `http://${service}.weir`,
    fetch: (url) => mesh.fetch(url),
    client: (job) => payWithFetch(job, (url, init) => mesh.fetch(url, init)),
  };
}
