/** Compares the sidecar with other proxies, with the same backends; see README.md. */
import { round } from "../median.ts";
import type { BenchResult } from "../result.ts";
import { startBackends } from "./backends.ts";
import { envoy } from "./envoy.ts";
import { haproxy } from "./haproxy.ts";
import { loadRound, ROUND_SECONDS } from "./load.ts";
import { LOADS, type Load, MAIN, openIdle } from "./loads.ts";
import { nginx } from "./nginx.ts";
import { fastifyHttpProxy, floorRelay, httpProxy3 } from "./node.ts";
import {
  addRound,
  type Contestant,
  type Figures,
  inTurn,
  type Round,
  withProxies,
} from "./rounds.ts";
import type { ProxySubject } from "./subject.ts";
import { weirInbound, weirSidecar } from "./weir.ts";

const PEERS: readonly ProxySubject[] = [
  envoy,
  haproxy,
  nginx,
  floorRelay(),
  httpProxy3,
  fastifyHttpProxy,
  weirInbound,
];

/** On two saturated cores, V8 is still optimising the request path after six rounds. */
export const WARM_UPS = 9;

export interface ProxyOptions {
  /** Alternating rounds of all proxies. */
  readonly rounds: number;
  /** Runs only the main load, and only the peers whose name contains one of these comma-separated texts. */
  readonly only: string;
  /** Rounds of two seconds instead of one. */
  readonly long: boolean;
  readonly say: (line: string) => void;
}

export async function proxy(options: ProxyOptions): Promise<BenchResult> {
  options.say("starting backends and proxies; the first run fetches Envoy");
  const backends = await startBackends();
  const figures: Figures = {};
  const peers: Figures = {};
  const wanted = PEERS.filter(({ name }) =>
    options.only.split(",").some((part) => name.includes(part)),
  );
  try {
    await withProxies([weirSidecar, ...wanted], backends.addresses, async (contestants) => {
      for (const load of options.only === "" ? LOADS : [MAIN]) {
        // The main load runs on all proxies, the others only on Weir and Envoy.
        const those =
          load.name === "" ? contestants : contestants.filter((one) => isCompared(one, load));
        const rounds = await measure(those, load, options);
        addFigures(figures, peers, load, rounds);
      }
    });
  } finally {
    await backends.stop();
  }
  return { figures, peers };
}

function isCompared({ name }: Contestant, { connections }: Load): boolean {
  return name === weirInbound.name
    ? connections === 1
    : [weirSidecar.name, envoy.name].includes(name);
}

async function measure(
  contestants: readonly Contestant[],
  load: Load,
  { rounds, long, say }: ProxyOptions,
): Promise<ReadonlyMap<string, Round>> {
  const closers = await Promise.all(
    contestants.map(({ proxy }) => openIdle(proxy.address, load.idleConnections)),
  );
  const about = { name: load.name, rounds, say, warmUps: load.name === "" ? WARM_UPS : 1 };
  const seconds = long ? ROUND_SECONDS : 1;
  const medians = await inTurn(contestants, (proxy) => loadRound(proxy, load, seconds), about);
  for (const close of closers) close();
  return medians;
}

function addFigures(
  figures: Figures,
  peers: Figures,
  load: Load,
  rounds: ReadonlyMap<string, Round>,
): void {
  const suffix = load.name === "" ? "" : `_${load.name}`;
  const own = rounds.get(weirSidecar.name);
  if (own === undefined) return;
  for (const [name, theirs] of rounds) {
    if (theirs === own) continue;
    figures[`ratio_${name}${suffix}`] = round(own.requestsPerSecond / theirs.requestsPerSecond);
    figures[`cpu_ratio_${name}${suffix}`] = round(theirs.cpuUs / own.cpuUs);
    addRound(peers, `${name}_`, suffix, theirs);
  }
  const [floor, goal] = [rounds.get("floor"), rounds.get(haproxy.name)];
  if (floor !== undefined && goal !== undefined) {
    peers["floor_cpu_ratio_haproxy"] = round(goal.cpuUs / floor.cpuUs);
    peers["floor_ratio_haproxy"] = round(floor.requestsPerSecond / goal.requestsPerSecond);
  }
  addRound(figures, "", suffix, own);
}
