/** Prints the figures of the `docker` benchmark. docker.ts starts this script in its own network namespace. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { FIRST_LISTEN_PORT } from "../../src/apps/agent/docker/service-addresses.ts";
import { postFrom, resolveFrom } from "../../test/support/docker/container-calls.ts";
import { FakeEngine } from "../../test/support/docker/fake-engine.ts";
import { scratchFolder } from "../../test/support/harness/scratch-folder.ts";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { WeirProcess } from "../../test/support/programs/weir-process.ts";
import { round } from "../median.ts";
import { residentBytes } from "../processes.ts";

const CONTAINERS = 200;
const SERVICES = 20;
const SETTLE_MS = 30_000;
const IDLE_MS = 60_000;

/** Returns the CPU time of a process and of its ended children. Source: proc_pid_stat(5), fields 14 to 17. */
function cpuWithChildrenMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return fields.slice(11, 15).reduce((sum, ticks) => sum + 10 * Number(ticks), 0);
}

// The fake containers call over loopback, where the agent's own redirects do not apply.
const redirect = `ip daddr 127.87.128.0/17 tcp dport 80 dnat to :${FIRST_LISTEN_PORT}`;
execFileSync("nft", [
  `table ip bench { chain calls { type nat hook output priority -100; ${redirect}; }; }`,
]);

const cwd = scratchFolder();
const engine = new FakeEngine(join(cwd, "docker.sock"), "127.87");
await engine.start();
createServer(({ socket }, response) => response.end(socket.localAddress)).listen(8080, "0.0.0.0");
await new WeirProcess(["server", "--settle-after", "0s"], { cwd }).line(/gRPC API/);
const agent = new WeirProcess(["agent", "--docker", "127.87.0.0/16"], {
  cwd,
  env: { DOCKER_HOST: `unix://${engine.socketPath}` },
});
await agent.line(/readiness, metrics/);

const containers = Array.from({ length: CONTAINERS }, (_, i) =>
  engine.container(`app-${i}`, i + 2, { service: `service-${i % SERVICES}`, port: "8080" }),
);
const times: number[] = [];
for (const [i, container] of containers.entries()) {
  const caller = containers[i - 1] ?? container;
  container.play("create", "start");
  const address = await waitUntil("the name resolves", () =>
    resolveFrom(caller, `service-${i % SERVICES}.weir`),
  );
  // The agent must see the container while Docker's health check is still pending.
  await delay(50);
  const startMs = performance.now();
  container.play("healthy");
  if (i < CONTAINERS - SERVICES) continue;
  await waitUntil(
    async () => assert.equal(await postFrom(caller, `${address}:80`), `200 ${container.address}`),
    { intervalMs: 1, timeoutMs: 20_000 },
  ).catch((cause: unknown) => {
    throw new Error(
      `${container.name} got no request\n${(agent.stdout + agent.stderr).slice(-3_000)}`,
      { cause },
    );
  });
  times.push(performance.now() - startMs);
}

await delay(SETTLE_MS);
const pid = agent.child.pid ?? 0;
const beforeMs = cpuWithChildrenMs(pid);
await delay(IDLE_MS);
const figures = {
  containers: CONTAINERS,
  first_request_ms: round(Math.max(...times)),
  idle_cpu_percent: round((100 * (cpuWithChildrenMs(pid) - beforeMs)) / IDLE_MS),
  idle_rss_mb: round(residentBytes(pid) / 1e6),
};
process.stdout.write(JSON.stringify(figures), () => process.exit(0));
