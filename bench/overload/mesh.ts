import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { CleanupStack } from "../../src/lifecycle/cleanup-stack.ts";
import { builtProgram } from "../../test/support/built-program.ts";
import type { PairFiles } from "../../test/support/certificates.ts";
import { freePort } from "../../test/support/free-port.ts";
import { type Server, startProgram } from "../processes.ts";
import type { Backend } from "../proxy/backends.ts";
import { instance } from "../proxy/weir.ts";
import { DEADLINE_MS } from "./clients.ts";

/** A gateway does not serve names under `.weir`. */
export const SITE = "shop.example.com";

const ROUTE = {
  kind: "Route",
  name: "edge",
  spec: { rules: [{ backends: [{ service: "echo" }] }] },
};

/** A Weir process with its metrics. */
export interface Subject extends Server {
  /** Asks the admin port, as an orchestrator does. */
  isReady(): Promise<boolean>;
  /** Returns the sum of all series of a metric. */
  total(metric: string): Promise<number>;
}

/** A replica, a gateway, and an agent that holds the leases of all instances. */
export interface OverloadMesh {
  readonly server: Subject;
  readonly agent: Subject;
  readonly gateway: Subject;
  /** The agent's inbound port. */
  readonly inbound: string;
}

const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

/** Starts the packaged programs with default settings. */
export async function startMesh(
  folder: string,
  backends: readonly Backend[],
  { cert, key }: PairFiles,
  cleanup: CleanupStack,
): Promise<OverloadMesh> {
  const weir = builtProgram();
  const start = async (
    name: string,
    portFlag: string,
    flags: readonly string[],
  ): Promise<Subject> => {
    const [address, admin] = [await freeAddress(), await freeAddress()];
    const command = [
      process.execPath,
      weir,
      name,
      portFlag,
      address,
      "--admin",
      admin,
      "--state-dir",
      join(folder, name),
      ...flags,
    ];
    const isReady = async () =>
      (
        await fetch(`http://${admin}/${name === "server" ? "readyz" : "ready"}`, {
          signal: AbortSignal.timeout(DEADLINE_MS),
        })
      ).ok;
    const program = await startProgram(name, command, address, isReady);
    cleanup.defer(program.stop);
    return { ...program, isReady, total: (metric) => totalAt(admin, metric) };
  };
  const jsonFile = (name: string, content: object): string => {
    writeFileSync(join(folder, name), JSON.stringify(content));
    return join(folder, name);
  };
  const server = await start("server", "--listen", ["--settle-after=0s"]);
  const controlPlane = `--control-plane=${server.address}`;
  const inbound = await freeAddress();
  const direct = backends.map((backend, index) => ({
    ...instance(backend, index, "http1"),
    probe: { http: "/" },
  }));
  const instances = [...direct.slice(1), { ...direct[0], service: "behind", inbound }];
  const agent = await start("agent", "--listen", [
    controlPlane,
    "--config",
    jsonFile("agent.json", { instances }),
  ]);
  await promisify(execFile)(process.execPath, [
    weir,
    "apply",
    "-f",
    jsonFile("route.json", ROUTE),
    "--server",
    server.address,
  ]);
  const gateway = await start("gateway", "--https", [
    controlPlane,
    "--route=edge",
    "--https-cert",
    cert,
    "--https-key",
    key,
  ]);
  return { server, agent, gateway, inbound };
}

async function totalAt(admin: string, metric: string): Promise<number> {
  const text = await (await fetch(`http://${admin}/metrics`)).text();
  const samples = text.matchAll(new RegExp(`^${metric}(?:\\{.*\\})? (\\S+)$`, "gm"));
  return [...samples].reduce((sum, [, value]) => sum + Number(value), 0);
}
