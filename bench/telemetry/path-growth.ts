/** Measures the memory that counting requests by operation needs. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { round } from "../median.ts";
import { heldBytes, NODE_FLAGS, startWeirServer } from "../processes.ts";
import { startBackends } from "../proxy/backends.ts";
import { loadRound, ROUND_SECONDS } from "../proxy/load.ts";
import { MAIN } from "../proxy/loads.ts";
import type { Figures } from "../proxy/rounds.ts";
import { instance, startAgent } from "../proxy/weir.ts";

const PATHS = 1_000_000;

/** A wrk script whose paths contain random letters, which the agent cannot recognise as ids and merge into one operation. */
const DISTINCT_PATHS = `
init = function() math.randomseed(os.time() + tonumber(tostring({}):sub(-7), 16)) end
request = function()
  local name = ""
  for _ = 1, 12 do name = name .. string.char(math.random(97, 122)) end
  return wrk.format("GET", "/users/" .. name)
end
`;

/** Measures how much the memory of an agent and of its replica grows with a million more distinct paths. */
export async function pathGrowth(): Promise<Figures> {
  const backends = await startBackends();
  const folder = mkdtempSync(join(tmpdir(), "weir-bench-paths-"));
  const load = { ...MAIN, script: join(folder, "paths.lua") };
  writeFileSync(load.script, DISTINCT_PATHS);
  const server = await startWeirServer();
  const instances = backends.addresses.map((backend, index) => instance(backend, index, "http1"));
  const launcher = ["env", `NODE_OPTIONS=${NODE_FLAGS.join(" ")}`];
  const agent = await startAgent(server.address, instances, "http1", { launcher });
  const heldAfter = async (requests: number) => {
    for (let sent = 0; sent < requests;)
      sent += (await loadRound(agent, load)).requestsPerSecond * ROUND_SECONDS;
    await sleep(3_000);
    return { agent: await heldBytes(agent), replica: await heldBytes(server) };
  };
  try {
    const before = await heldAfter(PATHS / 5);
    const after = await heldAfter(PATHS);
    return {
      agent_growth_mb_million_paths: round((after.agent - before.agent) / 1e6),
      replica_growth_mb_million_paths: round((after.replica - before.replica) / 1e6),
    };
  } finally {
    await agent.stop();
    await server.stop();
    await backends.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}
