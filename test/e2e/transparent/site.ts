/**
 * The environment of the `transparent` run: a strict mesh in a network namespace, where the recipes' addresses are
 * free.
 */
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import type { SpawnedProgram, Stage } from "../harness/stage.ts";

export const WAIT_TIMEOUT_MS = 180_000;
export const CERTIFICATE_SECONDS = 30;

/** The hosts file entries for direct clients, which bypass the mesh. */
const HOSTS = {
  "127.0.0.1": `localhost ${hostname()}`,
  "10.0.0.7": "postgres mariadb redis rabbitmq nats chat",
  "10.0.0.11": "cache-1",
  "10.0.0.12": "cache-2",
  "10.0.0.13": "cache-3",
  "10.0.0.20": "db.example.com",
};

export type ConnectionPath = "direct" | "mesh";

export interface RunningScript extends SpawnedProgram {
  output(): string;
}

export type TestEnvironment = Awaited<ReturnType<typeof startEnvironment>>;

export async function startEnvironment(stage: Stage) {
  const { directory } = stage;
  // The servers run as their own users.
  chmodSync(directory, 0o755);
  writeFileSync(
    join(directory, "hosts"),
    Object.entries(HOSTS)
      .map((line) => `${line.join(" ")}\n`)
      .join(""),
  );
  writeFileSync(
    join(directory, "weir"),
    `#!/bin/sh\nexec '${process.execPath}' '${WEIR_BUNDLE_PATH}' "$@"\n`,
    {
      mode: 0o755,
    },
  );
  const addresses = Object.keys(HOSTS)
    .slice(1)
    .map((ip) => `ip addr add ${ip}/32 dev lo`);
  const holder = stage.spawnCommand("network", [
    "unshare",
    "--net",
    "sh",
    "-ec",
    ["ip link set lo up", ...addresses, "echo up", "exec cat"].join(";"),
  ]);
  await waitUntil(
    "the network is up",
    () => readFileSync(holder.logPath, "utf8").includes("up\n"),
    { timeoutMs: WAIT_TIMEOUT_MS },
  );

  /** Starts a script. Direct and mesh runs differ only in the hosts file and in `$WAY`, which separates their data. */
  const start = (name: string, script: string, way: ConnectionPath = "direct"): RunningScript => {
    const hosts = way === "direct" ? "hosts" : "web/hosts";
    const prelude = `mount --bind ${hosts} /etc/hosts || exit; exec 2>&1 </dev/null`;
    const environment = [
      `PATH=${directory}:${process.env["PATH"]}:/usr/sbin`,
      `HOME=${directory}`,
      `WAY=${way}`,
      "LANG=C.UTF-8",
    ];
    const started = stage.spawnCommand(name, [
      "nsenter",
      `--net=/proc/${holder.pid}/ns/net`,
      "unshare",
      "--mount",
      "env",
      "-i",
      ...environment,
      "bash",
      "-c",
      `${prelude}\n${script}`,
    ]);
    let output = "";
    started.child.stdout?.on("data", (bytes) => (output += bytes));
    return { ...started, output: () => output.trim() };
  };
  const run = async (name: string, script: string): Promise<string> => {
    const shell = start(name, `set -e\n${script}`);
    if ((await shell.exited) !== 0) throw new Error(`${name} failed: ${shell.output()}`);
    return shell.output();
  };

  await run("init", `weir init --state-dir server --certificate-ttl ${CERTIFICATE_SECONDS}s`);
  start(
    "server",
    "exec weir server --state-dir server --settle-after 0s --advertise 127.0.0.1:7400",
  );
  await waitUntil(
    "the mesh is strict",
    async () => (await run("status", "weir ca status")).includes("strict"),
    { timeoutMs: WAIT_TIMEOUT_MS },
  );
  return {
    start,
    run,
    /** Starts an agent. Agents that would be on separate machines get separate ids, state directories and ports. */
    async agent(id: string, service: string, command: string): Promise<void> {
      const token = await run("token", `weir token create --service ${service} 2>/dev/null`);
      const agent = start(
        `agent-${id}`,
        `TOKEN=${token}\n${command.trim().replace(" weir ", " exec weir ")} --id ${id} --state-dir ${id} --listen 127.0.0.1:0 --admin 127.0.0.1:0`,
      );
      await waitUntil(`the agent ${id} is up`, () => agent.output().includes("the agent is up"), {
        timeoutMs: WAIT_TIMEOUT_MS,
      });
    },
  };
}
