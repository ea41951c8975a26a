/** Measures the cost of the agents' traffic reports, and the download size of the dashboard; see README.md. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { gunzipSync } from "node:zlib";
import { dashboardFiles } from "../../src/apps/control-plane/dashboard-files.ts";
import { TrafficStore } from "../../src/telemetry/core/traffic-store.ts";
import { round } from "../median.ts";
import { cpuMs, end, startBareWeirServer, startChild } from "../processes.ts";
import { startBackends } from "../proxy/backends.ts";
import { loadRound } from "../proxy/load.ts";
import { LOADS } from "../proxy/loads.ts";
import { withProxies } from "../proxy/rounds.ts";
import { meanRatio, shareOneCore, sideBySide } from "../proxy/side-by-side.ts";
import { weirSidecar, weirUnheard } from "../proxy/weir.ts";
import type { BenchResult } from "../result.ts";
import { pathGrowth } from "./path-growth.ts";
import { trafficOf } from "./traffic.ts";

const AGENTS = 1_000;
const MEASURED_MS = 20_000;
/** The time that the agents get to connect and to receive their first updates. */
const SETTLE_MS = 15_000;

const SERVICES = 200;

const WARM_UPS = 5;

export interface TelemetryOptions {
  readonly rounds: number;
  /** `proxy` selects only the comparison with an agent that sends no reports. */
  readonly only: string;
  readonly say: (line: string) => void;
}

export async function telemetry(options: TelemetryOptions): Promise<BenchResult> {
  if (options.only === "proxy") return { figures: await proxyRatios(options), peers: {} };
  if (options.only !== "") throw new Error("--only accepts proxy");
  const figures = {
    ...(await pathGrowth()),
    memory_mb_200_services: round(memoryMb()),
    page_kb: round((await pageBytes()) / 1_000),
    control_plane_cpu_percent_1000_agents: round(await controlPlanePercent(options)),
    ...(await proxyRatios(options)),
  };
  return { figures, peers: {} };
}

/**
 * Compares an agent that reports its traffic with an agent that has no control plane. The ratio of requests per CPU second
 * is included because, unlike the request rate, it is not affected by the control plane on the same machine.
 */
async function proxyRatios({ rounds, say }: TelemetryOptions): Promise<Record<string, number>> {
  const backends = await startBackends();
  const [load] = LOADS;
  if (load === undefined) throw new Error("there is no load");
  try {
    return await withProxies([weirSidecar, weirUnheard], backends.addresses, async (proxies) => {
      say("an agent with a control plane and an agent without one, side by side");
      shareOneCore(proxies);
      const results = await sideBySide(proxies, (proxy) => loadRound(proxy, load), {
        rounds,
        warmUps: WARM_UPS,
      });
      return {
        proxy_ratio: meanRatio(results, ({ requestsPerSecond }) => requestsPerSecond),
        proxy_cpu_ratio: meanRatio(results, ({ cpuUs }) => 1 / cpuUs),
      };
    });
  } finally {
    await backends.stop();
  }
}

/** Returns the share of one core that the reports cost. The baseline has the same agents connected, but sending no reports. */
async function controlPlanePercent({ say }: TelemetryOptions): Promise<number> {
  say(`${AGENTS} agents: ${MEASURED_MS / 1_000} s without reports, then as long with them`);
  const server = await startBareWeirServer();
  const agents = startChild("telemetry/agents.ts");
  try {
    const measure = async (): Promise<number> => {
      const before = cpuMs(server.pid);
      await pause(MEASURED_MS);
      return ((cpuMs(server.pid) - before) / MEASURED_MS) * 100;
    };
    agents.send({ address: server.address, agents: AGENTS });
    await pause(SETTLE_MS);
    const silent = await measure();
    agents.send("report");
    await pause(6_000);
    return (await measure()) - silent;
  } finally {
    await end(agents);
    await server.stop();
  }
}

/** Returns the memory for one hour of traffic. Each service has ten endpoints, ten operations and three callers. */
function memoryMb(): number {
  setFlagsFromString("--expose-gc");
  const collect: () => void = runInNewContext("gc");
  const heldBytes = (): number => {
    collect();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  };
  const before = heldBytes();
  const store = new TrafficStore();
  for (let second = 0; second < 3_600; second += 10) {
    for (let service = 0; service < SERVICES; service++) {
      for (const source of ["default/a", "default/b", "default/c"]) {
        const traffic = trafficOf(`service-${service}`, source, 10);
        store.record(traffic, "all", second * 1_000);
      }
    }
  }
  const after = heldBytes();
  if (store.services().length !== SERVICES) throw new Error("services are missing");
  return (after - before) / 1e6;
}

/** Returns the compressed size of the dashboard's page and of all files that the page loads. */
async function pageBytes(): Promise<number> {
  const files = dashboardFiles();
  const wanted = ["/"];
  const seen = new Set(wanted);
  let bytes = 0;
  for (let path = wanted.pop(); path !== undefined; path = wanted.pop()) {
    const answer = await files(path, true);
    if (!Buffer.isBuffer(answer?.body)) throw new Error(`${path} is missing, or not compressed`);
    bytes += answer.body.length;
    const text = gunzipSync(answer.body).toString();
    // Matches file references in HTML, the import map, modules and style sheets.
    for (const [, reference = ""] of text.matchAll(/["'(]([\w./-]+\.(?:m?js|css|svg))["')]/g)) {
      const { pathname } = new URL(reference, `http://page${path}`);
      if (seen.has(pathname) || (await files(pathname, true)) === undefined) continue;
      seen.add(pathname);
      wanted.push(pathname);
    }
  }
  return bytes;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
