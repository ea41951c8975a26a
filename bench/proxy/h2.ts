/** Compares the sidecar's HTTP/2 and gRPC with Envoy's, with the same backends; see README.md. */
import { round } from "../median.ts";
import type { BenchResult } from "../result.ts";
import type { Backends } from "./backends.ts";
import { distantRound, startDistantBackend, withoutProxy } from "./distant.ts";
import { envoyHttp2 } from "./envoy.ts";
import { ghzRound } from "./ghz.ts";
import { startGrpcBackends } from "./grpc-backends.ts";
import { startHttp2Backends, VARIED_PATHS } from "./h2-backends.ts";
import { h2loadRound } from "./h2load.ts";
import { countLosses } from "./losses.ts";
import { addRound, type Figures, inTurn, type Round, withProxies } from "./rounds.ts";
import type { ProxySubject, RunningProxy } from "./subject.ts";
import { weirGrpc, weirHttp2 } from "./weir.ts";

interface Load {
  /** Suffix of the figures' names. */
  readonly name: string;
  readonly run: (proxy: RunningProxy) => Promise<Round>;
  /** How many times better the first one is, from the medians. */
  readonly ratio: (own: Round, theirs: Round) => number;
}

interface Part {
  readonly startBackends: () => Promise<Backends>;
  readonly sidecar: ProxySubject;
  readonly loads: readonly Load[];
  /** Figures of the set-up itself, which are listed with the peers. */
  readonly baseline?: (backends: Backends) => Promise<Figures>;
}

const byRate = (own: Round, theirs: Round): number =>
  own.requestsPerSecond / theirs.requestsPerSecond;

/** Client and servers use most of two cores, so calls per second would reveal little about the proxy. */
const byProcessorTime = (own: Round, theirs: Round): number => theirs.cpuUs / own.cpuUs;

const DISTANT: Part = {
  startBackends: startDistantBackend,
  sidecar: weirHttp2,
  loads: [{ name: "distant", run: distantRound, ratio: byRate }],
  baseline: withoutProxy,
};

const PARTS: readonly Part[] = [
  {
    startBackends: startHttp2Backends,
    sidecar: weirHttp2,
    loads: [
      { name: "h2", run: (proxy) => h2loadRound(proxy, ["/"]), ratio: byRate },
      { name: "h2_varied", run: (proxy) => h2loadRound(proxy, VARIED_PATHS), ratio: byRate },
    ],
  },
  {
    startBackends: startGrpcBackends,
    sidecar: weirGrpc,
    loads: [{ name: "grpc", run: (proxy) => ghzRound(proxy), ratio: byProcessorTime }],
  },
  DISTANT,
];

export interface ProxyHttp2Options {
  /** Alternating rounds of both proxies. */
  readonly rounds: number;
  /** Only the proxies whose name contains this; or `distant`, for that load alone. */
  readonly only: string;
  readonly say: (line: string) => void;
}

export async function proxyHttp2(options: ProxyHttp2Options): Promise<BenchResult> {
  const figures: Figures = {};
  const peers: Figures = {};
  options.say("starting; the first run fetches Envoy and builds ghz and a gRPC server");
  if (options.only === "distant") {
    await measure(DISTANT, { ...options, only: "" }, figures, peers);
    return { figures, peers };
  }
  for (const part of PARTS) await measure(part, options, figures, peers);
  if (weirGrpc.name.includes(options.only)) Object.assign(figures, await countLosses(options.say));
  return { figures, peers };
}

async function measure(
  { startBackends, sidecar, loads, baseline }: Part,
  { rounds, only, say }: ProxyHttp2Options,
  figures: Figures,
  peers: Figures,
): Promise<void> {
  const backends = await startBackends();
  const wanted = [sidecar, envoyHttp2].filter(({ name }) => name.includes(only));
  try {
    await withProxies(wanted, backends.addresses, async (contestants) => {
      for (const { name, run, ratio } of loads) {
        const medians = await inTurn(contestants, run, { name, rounds, say });
        const own = medians.get(sidecar.name);
        const theirs = medians.get(envoyHttp2.name);
        if (own && theirs) figures[`ratio_envoy_${name}`] = round(ratio(own, theirs));
        if (own) addRound(figures, "", `_${name}`, own);
        if (theirs) addRound(peers, "envoy_", `_${name}`, theirs);
      }
    });
    Object.assign(peers, await baseline?.(backends));
  } finally {
    await backends.stop();
  }
}
