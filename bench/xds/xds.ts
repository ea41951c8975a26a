/** Weir as a control plane of Envoy and gRPC's clients, beside go-control-plane; see README.md. */
import { median, round } from "../median.ts";
import type { BenchResult } from "../result.ts";
import { type Delivery, measureBytes, measureDelivery, measureMemory } from "./measures.ts";
import { startGoControlPlane, startWeir } from "./servers.ts";
import type { Variant } from "./watcher.ts";

export interface XdsOptions {
  /** Alternating rounds of each variant. */
  readonly rounds: number;
  /** Only the parts whose name contains this: `deliver_delta`, `deliver_sotw`, `bytes_per_change`, `rss`. */
  readonly only: string;
  /** Measures memory in several processes instead of one. */
  readonly long: boolean;
  readonly say: (line: string) => void;
}

const SERVERS = [startWeir, startGoControlPlane] as const;

const DELIVERIES: readonly { readonly variant: Variant; readonly ratio: string }[] = [
  { variant: "delta", ratio: "deliver_ratio_go_control_plane" },
  { variant: "sotw", ratio: "deliver_ratio_sotw_go_control_plane" },
];

const SIZES: readonly { readonly variant: Variant; readonly endpoints: number }[] = [
  { variant: "delta", endpoints: 10 },
  { variant: "delta", endpoints: 1_000 },
  { variant: "delta", endpoints: 10_000 },
  { variant: "sotw", endpoints: 1_000 },
];

/** Resident memory varies by some percent between processes. */
const MEMORY_ROUNDS = 3;

export async function xds({ rounds, only, long, say }: XdsOptions): Promise<BenchResult> {
  const figures: Record<string, number> = {};
  const peers: Record<string, number> = {};
  const add = (name: string, weir: number, peer: number): void => {
    say(`${name}: weir ${round(weir)}, go-control-plane ${round(peer)}`);
    figures[name] = round(weir);
    peers[`go_control_plane_${name}`] = round(peer);
  };
  for (const { variant, ratio } of DELIVERIES) {
    if (!`deliver_${variant}`.includes(only)) continue;
    say(`deliver_${variant}: ${rounds} rounds`);
    const [weir, peer] = await measureDelivery(SERVERS, variant, rounds);
    if (weir === undefined || peer === undefined) throw new Error("a server was not measured");
    say(`deliver_${variant}: weir ${spread(weir)}, go-control-plane ${spread(peer)}`);
    figures[ratio] = round(lastMs(weir) / lastMs(peer));
    add(`deliver_ms_${variant}`, lastMs(weir), lastMs(peer));
    add(`cpu_ms_per_change_${variant}`, weir.cpuMs, peer.cpuMs);
  }
  if ("bytes_per_change".includes(only)) {
    for (const { variant, endpoints } of SIZES) {
      const weir = await measureBytes(startWeir, variant, endpoints);
      const peer = await measureBytes(startGoControlPlane, variant, endpoints);
      add(`bytes_per_change_${variant}_${endpoints}`, weir, peer);
    }
  }
  if ("rss".includes(only)) {
    const kilobytes: number[][] = [[], []];
    for (let i = 0; i < (long ? MEMORY_ROUNDS : 1); i++) {
      say("rss: a fresh process of each server");
      for (const [index, start] of SERVERS.entries())
        kilobytes[index]?.push((await measureMemory(start, "delta")) / 1_024);
    }
    const [weir = [], peer = []] = kilobytes;
    const list = (values: readonly number[]): string => values.map(Math.round).join(", ");
    say(`rss_per_stream_kb: weir ${list(weir)}, go-control-plane ${list(peer)}`);
    add("rss_per_stream_kb", median(weir), median(peer));
  }
  return { figures, peers };
}

function lastMs({ rounds }: Delivery): number {
  return median(rounds.map((each) => each.lastMs));
}

/** The middle half of the rounds, which tells how noisy the machine was. */
function spread({ rounds }: Delivery): string {
  const sorted = rounds.map((each) => each.lastMs).toSorted((a, b) => a - b);
  const at = (share: number): string => (sorted[Math.floor(sorted.length * share)] ?? 0).toFixed(1);
  return `${at(0.25)} to ${at(0.75)} ms`;
}
