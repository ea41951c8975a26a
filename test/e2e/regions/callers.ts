import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { Client, credentials } from "@grpc/grpc-js";
import type { SpawnedProgram } from "../harness/stage.ts";
import { httpCall } from "../nemesis/http-call.ts";
import type { Flow } from "./history.ts";
import { askOverGrpc, type Outcome, outcomeOf, type Question, timeoutOf } from "./messages.ts";
import type { Region } from "./region.ts";
import { IMPORTS, PORTS, PROTOCOLS, type ServiceName, SHARED_SERVICES } from "./topology.ts";

const LIBRARY_PROGRAM = fileURLToPath(new URL("library-program.ts", import.meta.url));

/** An agent, a gateway or a library with the identity `web`. */
export interface Caller {
  readonly name: string;
  readonly region: Region;
  readonly flows: readonly Flow[];
  start(): Promise<void>;
  kill(): Promise<void>;
  send(flow: Flow, question: Question): Promise<Outcome>;
}

export function calledName({ service, to }: Pick<Flow, "service" | "to">): string {
  return to === undefined ? service : `${service}--${to}`;
}

function flowsOf(caller: string, { name: from }: Region, services: readonly ServiceName[]): Flow[] {
  return services.flatMap((service) =>
    [undefined, ...IMPORTS[from]].map((to) => ({ caller, from, service, to })),
  );
}

export async function createAgent(region: Region): Promise<Caller> {
  const name = `${region.name}-agent`;
  const flows = flowsOf(name, region, SHARED_SERVICES);
  if (region.name !== "edge")
    flows.push({ caller: name, from: region.name, service: "billing", to: undefined });
  const tcpPortOf = (flow: Flow): number => PORTS.agent + 2 + flows.indexOf(flow);
  const isTcp = ({ service }: Flow): boolean => PROTOCOLS[service] === "tcp";
  const caller = await createProxy("agent", { name, region, flows }, "weir", {
    listen: region.address(PORTS.agent),
    subscribe: flows.map(calledName),
    tcp: flows
      .filter(isTcp)
      .map((flow) => ({ listen: region.address(tcpPortOf(flow)), service: calledName(flow) })),
  });
  return {
    ...caller,
    send(flow, question) {
      if (!isTcp(flow)) return caller.send(flow, question);
      const socket = connect({
        host: region.machine.ip,
        port: tcpPortOf(flow),
        signal: AbortSignal.timeout(timeoutOf(question)),
      });
      socket.write(`${JSON.stringify(question)}\n`);
      return outcomeOf(text(socket));
    },
  };
}

export async function createGateway(region: Region): Promise<Caller> {
  const name = `${region.name}-gateway`;
  const flows = flowsOf(name, region, ["orders", "stock"]);
  const rules = flows
    .map(calledName)
    .map((service) => ({ matches: [{ host: `${service}.shop.test` }], backends: [{ service }] }));
  await region.apply({ kind: "Route", name: "shop", spec: { rules } });
  return createProxy("gateway", { name, region, flows }, "shop.test", {
    http: region.address(PORTS.gateway),
    route: "shop",
  });
}

async function createProxy(
  kind: "agent" | "gateway",
  caller: Pick<Caller, "name" | "region" | "flows">,
  domain: string,
  settings: object,
): Promise<Caller> {
  const { name, region } = caller;
  const address = region.address(PORTS[kind]);
  const program = await region.member(kind, name, ["web"], {
    admin: region.address(PORTS[kind] + 1),
    ...settings,
  });
  const clients = new Map<string, Client>();
  const disconnect = (): undefined => {
    for (const client of clients.values()) client.close();
    clients.clear();
  };
  region.environment.stage.onClose(disconnect);
  return {
    ...caller,
    start: () => program.start(),
    kill: () => program.end("SIGKILL").then(disconnect),
    send(flow, question) {
      const host = `${calledName(flow)}.${domain}`;
      if (PROTOCOLS[flow.service] !== "grpc") return post(address, host, question);
      // The client must not hide a failure of the proxy with a retry.
      const options = {
        "grpc.default_authority": host,
        "grpc.enable_http_proxy": 0,
        "grpc.enable_retries": 0,
        "grpc.use_local_subchannel_pool": 1,
      };
      const client = clients.getOrInsertComputed(
        host,
        () => new Client(address, credentials.createInsecure(), options),
      );
      return outcomeOf(askOverGrpc(client, question));
    },
  };
}

async function post(address: string, host: string, question: Question): Promise<Outcome> {
  const { status, text: body } = await httpCall(`http://${address}`, {
    method: "POST",
    headers: { host },
    json: question,
    timeoutMs: timeoutOf(question),
  });
  return status === 200
    ? outcomeOf(Promise.resolve(body))
    : { failure: `${status} ${body.trim()}` };
}

export async function createLibrary(region: Region): Promise<Caller> {
  const { stage } = region.environment;
  const name = `${region.name}-library`;
  const flows = flowsOf(name, region, ["orders", "stock"]);
  const options = {
    id: name,
    controlPlane: region.servers,
    join: await region.token(["web"]),
    stateDir: region.path(name),
    subscribe: flows.map(calledName),
  };
  const waiting = new Map<number, (outcome: Outcome) => void>();
  const settle = (id: number, outcome: Outcome): void => {
    waiting.get(id)?.(outcome);
    waiting.delete(id);
  };
  let program: SpawnedProgram | undefined;
  return {
    name,
    region,
    flows,
    async start() {
      program = stage.script(
        name,
        LIBRARY_PROGRAM,
        [JSON.stringify(options)],
        region.machine.within,
      );
      program.child.on("message", ({ id, outcome }: { id: number; outcome: Outcome }) =>
        settle(id, outcome),
      );
      const ended = program.exited.then((exit) => {
        const failure = `${name} ended with ${exit}`;
        for (const id of waiting.keys()) settle(id, { failure });
        throw new Error(failure);
      });
      await Promise.race([once(program.child, "message"), ended]);
    },
    async kill() {
      program?.signal("SIGKILL");
      await program?.exited;
    },
    send: (flow, question) =>
      new Promise((resolve) => {
        waiting.set(question.id, resolve);
        const message = {
          name: calledName(flow),
          isGrpc: PROTOCOLS[flow.service] === "grpc",
          question,
        };
        program?.child.send(
          message,
          (error) => error && settle(question.id, { failure: error.message }),
        );
      }),
  };
}
