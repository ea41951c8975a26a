import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { SimulatedMachine } from "../cluster/network.ts";
import { formatHttpOutcome, httpCall } from "./http-call.ts";
import { type NemesisMesh, SERVICE_NAMES } from "./mesh.ts";
import { SupervisedTestProgram } from "./supervised.ts";
import { PORTS } from "./zones.ts";

/** The interval between each caller's requests. Four callers send 32 requests per second in total. */
const PAUSE_MS = 125;

/** The timeout is longer than the agent's request timeout, so that the agent's error is recorded. */
const REQUEST_TIMEOUT_MS = 20_000;

/** The gateway's ports, which must differ from those of the agent on the same machine. */
const GATEWAY_PORTS = { http: 8080, admin: 15002 };

const PROGRAM = fileURLToPath(new URL("web-program.ts", import.meta.url));

/** The header that a service's Route adds to responses. */
export const STAMP_HEADER = "x-stamp";

/** An agent or a gateway that sends requests to all services. */
export interface Caller {
  readonly name: string;
  readonly machine: SimulatedMachine;
  readonly process: SupervisedTestProgram;
  readonly origin: string;
  readonly adminOrigin: string;
  /** The domain that follows the service name in the `Host` header. */
  readonly domain: string;
  /** The inbound address of the agent's `web` instance, which only security probes call. */
  readonly inbound?: string;
}

/** Starts an agent in each zone, and a gateway in the last zone. */
export function startCallers(mesh: NemesisMesh): Promise<Caller[]> {
  const starts = mesh.zones.flatMap(({ callerMachine: machine }, zone) => {
    const listen = `${machine.ip}:${PORTS.proxy}`;
    const id = `web-${zone + 1}`;
    mesh.stage.script(id, PROGRAM, [`${PORTS.program}`], machine.within);
    const inbound = `${machine.ip}:${PORTS.inbound}`;
    const settings = {
      listen,
      admin: `${machine.ip}:${PORTS.agentAdmin}`,
      subscribe: SERVICE_NAMES,
      instances: [{ service: "web", id, port: PORTS.program, inbound }],
      drainDeadline: "0s",
    };
    const agent = {
      name: `caller-${zone + 1}`,
      machine,
      origin: `http://${listen}`,
      domain: "weir",
      inbound,
    };
    const own = [start(mesh, zone, "agent", agent, settings)];
    if (zone < mesh.zones.length - 1) return own;
    const http = `${machine.ip}:${GATEWAY_PORTS.http}`;
    const gateway = { name: "gateway", machine, origin: `http://${http}`, domain: "weir.test" };
    const admin = `${machine.ip}:${GATEWAY_PORTS.admin}`;
    return [...own, start(mesh, zone, "gateway", gateway, { http, admin, route: "edge" })];
  });
  return Promise.all(starts);
}

/** Sends an open-loop load at a fixed rate until the run ends. */
export function sendLoad({ recorder }: NemesisMesh, { name, origin, domain }: Caller): void {
  recorder.load(PAUSE_MS, async (turn) => {
    const service = SERVICE_NAMES[turn % SERVICE_NAMES.length] ?? "";
    const record = await recorder.timed(async () => {
      const headers = { host: `${service}.${domain}` };
      const answer = await httpCall(origin, { headers, timeoutMs: REQUEST_TIMEOUT_MS });
      const isServed = answer.status === 200 && answer.text === service;
      return isServed
        ? { stamp: Number(answer.headers[STAMP_HEADER] ?? 0) }
        : { failure: formatHttpOutcome(answer) };
    });
    if (!recorder.isOver) recorder.history.requests.push({ caller: name, service, ...record });
  });
}

async function start(
  mesh: NemesisMesh,
  zone: number,
  command: string,
  caller: Omit<Caller, "process" | "adminOrigin">,
  settings: { readonly admin: string } & Record<string, unknown>,
): Promise<Caller> {
  const { name, machine } = caller;
  const config = await mesh.file(name, {
    id: name,
    controlPlane: mesh.addresses(zone),
    join: mesh.tokens.callers,
    stateDir: join(mesh.stage.directory, name),
    insecure: true,
    accessLog: "errors",
    ...settings,
  });
  const adminOrigin = `http://${settings.admin}`;
  const process = new SupervisedTestProgram(mesh.recorder, `${adminOrigin}/ready`, () =>
    mesh.stage.weir(name, [command, "--config", config], machine.within),
  );
  await process.start();
  return { ...caller, process, adminOrigin };
}
