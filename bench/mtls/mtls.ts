/** Compares two agents with mutual TLS between them with two Envoys and two HAProxies; see README.md. */
import { rmSync } from "node:fs";
import { builtCommand } from "../built-package.ts";
import { round } from "../median.ts";
import { type Backends, startBackends } from "../proxy/backends.ts";
import { loadRound } from "../proxy/load.ts";
import { LARGE_RESPONSES, type Load, MAIN } from "../proxy/loads.ts";
import { addRound, type Figures, inTurn, type Round, withProxies } from "../proxy/rounds.ts";
import type { RunningProxy } from "../proxy/subject.ts";
import { variedHttp2Round } from "../proxy/varied-h2.ts";
import type { BenchResult } from "../result.ts";
import { type AgentPair, startAgentPair } from "./agents.ts";
import { certificates } from "./certificates.ts";
import { idleMemory, largerAgentMb } from "./memory.ts";
import { peerPairs } from "./peers.ts";

export interface MtlsOptions {
  readonly rounds: number;
  /** Only the loads whose name contains this: h1, 64k, h2, memory or certificates. */
  readonly only: string;
  readonly say: (line: string) => void;
}

interface Part {
  readonly protocol: "http1" | "http2";
  readonly startBackend: () => Promise<Backends>;
  readonly loads: Readonly<Record<string, (proxy: RunningProxy) => Promise<Round>>>;
}

const wrk = (load: Load) => (proxy: RunningProxy) => loadRound(proxy, load, 1);

const PARTS: readonly Part[] = [
  {
    protocol: "http1",
    startBackend: () => startBackends(1),
    loads: { h1: wrk(MAIN), "64k": wrk(LARGE_RESPONSES) },
  },
  {
    protocol: "http2",
    startBackend: () => startBackends(1, true),
    loads: { h2: (proxy) => variedHttp2Round(proxy, { connections: 8 }) },
  },
];

export async function mtls(options: MtlsOptions): Promise<BenchResult> {
  options.say("building the package; the first run fetches Envoy");
  const home = builtCommand();
  const result = { figures: {}, peers: {} };
  try {
    if ("memory".includes(options.only)) Object.assign(result.figures, await memory(home));
    if ("certificates".includes(options.only))
      Object.assign(result.figures, await certificates(home));
    for (const part of PARTS) await measure(part, home, options, result);
  } finally {
    rmSync(home, { recursive: true, force: true });
  }
  return result;
}

async function memory(home: string): Promise<Figures> {
  const backend = await startBackends(1);
  const agents = await startAgentPair(home, backend.addresses, "http1");
  try {
    return await idleMemory(agents);
  } finally {
    await Promise.all([agents.stop(), backend.stop()]);
  }
}

async function measure(
  { protocol, startBackend, loads }: Part,
  home: string,
  { rounds, only, say }: MtlsOptions,
  { figures, peers }: { readonly figures: Figures; readonly peers: Figures },
): Promise<void> {
  const wanted = Object.entries(loads).filter(([name]) => name.includes(only));
  if (wanted.length === 0) return;
  const backend = await startBackend();
  const weir = { name: "weir", start: () => startAgentPair(home, backend.addresses, protocol) };
  const subjects = [weir, ...(await peerPairs(home, protocol))];
  await withProxies(subjects, backend.addresses, async (contestants) => {
    const agents = contestants[0]?.proxy as AgentPair;
    for (const [name, load] of wanted) {
      // Only the agents compile their code as they run.
      for (let i = 0; i < 3; i++) await load(agents);
      const medians = await inTurn(contestants, load, { name, rounds, say, warmUps: 1 });
      const own = medians.get(weir.name) as Round;
      for (const [peer, theirs] of medians) {
        if (theirs === own) continue;
        figures[`ratio_${peer}_${name}`] = round(theirs.cpuUs / own.cpuUs);
        addRound(peers, `${peer}_`, `_${name}`, theirs);
      }
      addRound(figures, "", `_${name}`, own);
      figures[`rss_agent_mb_after_${name}`] = largerAgentMb(agents);
    }
  }).finally(backend.stop);
}
