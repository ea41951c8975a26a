/** Memory of a packaged agent that knows a fleet's services, and of each connection; see README.md. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../test/support/harness/free-port.ts";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { builtPackage } from "../built-package.ts";
import { median, round } from "../median.ts";
import { cpuMs, pathOf, residentBytes, startProgram, startWeirServer } from "../processes.ts";
import { openIdle } from "../proxy/loads.ts";
import type { BenchResult } from "../result.ts";

const SERVICES = 100;

const CONNECTIONS = 1_000;

/** Resident memory varies by some percent between processes. */
const MAX_ROUNDS = 5;

const MIB = 1_024 ** 2;

export interface MemoryOptions {
  readonly rounds: number;
  readonly say: (line: string) => void;
}

export async function memory({ rounds, say }: MemoryOptions): Promise<BenchResult> {
  const folder = builtPackage();
  const server = await startWeirServer();
  const known = await startAgent(pathOf("../src/apps/cli/main.ts"), server.address, {
    instances: Array.from({ length: SERVICES }, (_, i) => ({
      service: `service-${i}`,
      id: `service-${i}-1`,
      port: 20_000 + i,
      probe: { none: true },
    })),
  });
  const agents: number[] = [];
  const connections: number[] = [];
  try {
    for (let number = 1; number <= Math.min(rounds, MAX_ROUNDS); number++) {
      const program = join(folder, "dist/apps/cli/main.js");
      const agent = await startAgent(program, server.address, { subscribe: ["*"] });
      await waitUntil("the agent knows all services", async () => {
        const { services } = await endpointsOf(agent.admin);
        return services.length === SERVICES;
      });
      await idle(agent.pid);
      const before = residentBytes(agent.pid);
      const close = await openIdle(agent.address, CONNECTIONS, 0);
      await idle(agent.pid);
      const perConnection = (residentBytes(agent.pid) - before) / CONNECTIONS;
      close();
      await agent.stop();
      agents.push(before / MIB);
      connections.push(perConnection / 1_024);
      say(
        `${number}: ${(before / MIB).toFixed(1)} MiB, ${(perConnection / 1_024).toFixed(1)} KiB each`,
      );
    }
  } finally {
    await known.stop();
    await server.stop();
    rmSync(folder, { recursive: true, force: true });
  }
  const figures = {
    rss_agent_mb: round(median(agents)),
    rss_per_idle_connection_kb: round(median(connections)),
  };
  return { figures, peers: {} };
}

async function startAgent(program: string, controlPlane: string, settings: object) {
  const address = `127.0.0.1:${await freePort()}`;
  const admin = `127.0.0.1:${await freePort()}`;
  const directory = mkdtempSync(join(tmpdir(), "weir-bench-agent-"));
  const config = join(directory, "agent.yaml");
  const common = { controlPlane: [controlPlane], listen: address, admin, stateDir: directory };
  writeFileSync(config, JSON.stringify({ ...common, ...settings }));
  const command = [process.execPath, program, "agent", "--config", config];
  const isUp = async () => (await fetch(`http://${admin}/ready`)).ok;
  const agent = await startProgram("the agent", command, address, isUp);
  return {
    ...agent,
    admin,
    async stop() {
      await agent.stop();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

async function endpointsOf(admin: string): Promise<{ readonly services: readonly unknown[] }> {
  return (await (await fetch(`http://${admin}/endpoints`)).json()) as { services: unknown[] };
}

/** Resolves when a process has been almost idle for a while. */
async function idle(pid: number): Promise<void> {
  let before = cpuMs(pid);
  await waitUntil("the agent is idle", async () => {
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    const spent = cpuMs(pid) - before;
    before += spent;
    return spent <= 20;
  });
}
