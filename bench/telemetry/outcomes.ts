/** Measures the cost of counting each request by its outcome and its operation. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { buildEarlierRelease } from "../../test/e2e/upgrade/upgrade-release.ts";
import { builtPackage } from "../built-package.ts";
import { round } from "../median.ts";
import { heldBytes, NODE_FLAGS, startWeirServer } from "../processes.ts";
import type { Backend } from "../proxy/backends.ts";
import { loadRound, ROUND_SECONDS } from "../proxy/load.ts";
import { MAIN } from "../proxy/loads.ts";
import { type Figures, withProxies } from "../proxy/rounds.ts";
import { meanRatio, shareOneCore, sideBySide } from "../proxy/side-by-side.ts";
import { instance, sidecarFor, startAgent } from "../proxy/weir.ts";

/** The last release that counts only attempts. */
const WITHOUT_OUTCOMES = "696fd000";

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

/** Compares the packaged agent with the earlier release, using paths whose ids the agent must replace with placeholders. */
export async function throughputRatios(
  backends: readonly Backend[],
  about: { readonly rounds: number; readonly say: (line: string) => void },
): Promise<Figures> {
  const built = builtPackage();
  const release = buildEarlierRelease(
    { directory: built, note: about.say },
    WITHOUT_OUTCOMES,
    undefined,
  );
  const subjects = [
    sidecarFor("http1", { program: join(built, "dist/apps/cli/main.js") }),
    { ...sidecarFor("http1", { program: release.main }), name: WITHOUT_OUTCOMES },
  ];
  try {
    const results = await withProxies(subjects, backends, (proxies) => {
      shareOneCore(proxies);
      return sideBySide(proxies, (proxy) => loadRound(proxy, MAIN), { ...about, warmUps: 5 });
    });
    return {
      outcomes_ratio: meanRatio(results, ({ requestsPerSecond }) => requestsPerSecond),
      outcomes_cpu_ratio: meanRatio(results, ({ cpuUs }) => 1 / cpuUs),
    };
  } finally {
    rmSync(built, { recursive: true, force: true });
  }
}

/** Measures how much the memory of an agent and of its replica grows with a million more distinct paths. */
export async function pathGrowth(backends: readonly Backend[]): Promise<Figures> {
  const folder = mkdtempSync(join(tmpdir(), "weir-bench-paths-"));
  const load = { ...MAIN, script: join(folder, "paths.lua") };
  writeFileSync(load.script, DISTINCT_PATHS);
  const server = await startWeirServer();
  const instances = backends.map((backend, index) => instance(backend, index, "http1"));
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
    rmSync(folder, { recursive: true, force: true });
  }
}
