/** How long the installed command `weir` takes; see README.md. */
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../test/support/harness/free-port.ts";
import { builtPackage } from "../built-package.ts";
import { median, round } from "../median.ts";
import { end, startWeirServer } from "../processes.ts";
import type { BenchResult } from "../result.ts";

/** Interval of the requests for an agent's readiness. */
const POLL_MS = 5;

export interface CliOptions {
  readonly rounds: number;
  readonly say: (line: string) => void;
}

type Round = Readonly<Record<"help_ms" | "endpoints_ms" | "agent_ready_ms", number>>;

export async function cli({ rounds, say }: CliOptions): Promise<BenchResult> {
  const folder = builtPackage();
  const program = join(folder, "dist/apps/cli/main.js");
  const server = await startWeirServer();
  const own: Round[] = [];
  try {
    const register = ["register", "hello", "127.0.0.1:1", "--once", "--lease", "300s"];
    await untilExit(program, [...register, "--server", server.address]);
    for (let number = 1; number <= rounds; number++) {
      own.push(await oneRound(program, server.address));
      say(`${number}: ${JSON.stringify(own.at(-1))}`);
    }
  } finally {
    await server.stop();
    rmSync(folder, { recursive: true, force: true });
  }
  return { figures: medians(own), peers: {} };
}

async function oneRound(program: string, server: string): Promise<Round> {
  return {
    help_ms: await untilExit(program, ["--help"]),
    endpoints_ms: await untilExit(program, ["endpoints", "hello", "--server", server]),
    agent_ready_ms: await untilReady(program, server),
  };
}

function medians(rounds: readonly Round[]): Record<string, number> {
  const names = ["help_ms", "endpoints_ms", "agent_ready_ms"] as const;
  return Object.fromEntries(
    names.map((name) => [name, round(median(rounds.map((one) => one[name])))]),
  );
}

/** Milliseconds until a verb has ended. @throws Error when it fails. */
async function untilExit(program: string, args: readonly string[]): Promise<number> {
  const startedAtMs = performance.now();
  const child = spawn(process.execPath, [program, ...args], { stdio: "ignore" });
  const code = await new Promise((resolve) => child.once("exit", resolve));
  if (code !== 0) throw new Error(`weir ${args.join(" ")} ended with ${code}`);
  return performance.now() - startedAtMs;
}

/** Milliseconds until a new agent's `/ready` succeeds, which requires an answer from the control plane. */
async function untilReady(program: string, server: string): Promise<number> {
  const state = mkdtempSync(join(tmpdir(), "weir-bench-agent-"));
  const port = await freePort();
  const args = [
    "agent",
    "--control-plane",
    server,
    "--listen",
    "127.0.0.1:0",
    "--state-dir",
    state,
  ];
  const startedAtMs = performance.now();
  const agent = spawn(process.execPath, [program, ...args, "--admin", `127.0.0.1:${port}`], {
    stdio: "ignore",
  });
  try {
    while (!(await isReady(port))) {
      if (agent.exitCode !== null) throw new Error(`weir agent ended with ${agent.exitCode}`);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
    return performance.now() - startedAtMs;
  } finally {
    await end(agent);
    rmSync(state, { recursive: true, force: true });
  }
}

function isReady(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const request = get({ host: "127.0.0.1", port, path: "/ready", agent: false }, (answer) => {
      answer.resume();
      resolve(answer.statusCode === 200);
    });
    request.once("error", () => resolve(false));
  });
}
