/** One agent with default settings at an ordinary load, beside Envoy and HAProxy; see README.md. */
import { setTimeout as sleep } from "node:timers/promises";
import { ensureProgramBundle } from "../../test/support/programs/built-program.ts";
import { median, round } from "../median.ts";
import { allThreadsMs, residentBytes } from "../processes.ts";
import { startBackends } from "../proxy/backends.ts";
import { envoy } from "../proxy/envoy.ts";
import { haproxy } from "../proxy/haproxy.ts";
import { floorRelay } from "../proxy/node.ts";
import { type Contestant, takingPart, withProxies } from "../proxy/rounds.ts";
import { sidecarFor } from "../proxy/weir.ts";
import type { BenchResult } from "../result.ts";
import { steadyLoad } from "./steady-load.ts";

const PER_SECOND = 1_000;
const ROUND_SECONDS = 4;
const IDLE_SECONDS = 15;

/** At this rate, V8 needs five rounds to optimize the request path. */
const WARM_UPS = 5;

interface SidecarOptions {
  readonly rounds: number;
  readonly say: (line: string) => void;
}

export async function sidecar(options: SidecarOptions): Promise<BenchResult> {
  const backends = await startBackends();
  const subjects = [
    sidecarFor("http1", { program: ensureProgramBundle() }),
    envoy,
    haproxy,
    floorRelay(),
  ];
  return withProxies(subjects, backends.addresses, (all) => measure(all, options)).finally(
    backends.stop,
  );
}

async function measure(
  contestants: readonly Contestant[],
  { rounds, say }: SidecarOptions,
): Promise<BenchResult> {
  const costs = new Map(contestants.map(({ name }) => [name, [] as number[]]));
  for (let number = -WARM_UPS; number < rounds; number++) {
    for (const { name, proxy } of takingPart(contestants, number)) {
      const before = allThreadsMs(proxy.pid);
      const requests = await steadyLoad([proxy], PER_SECOND, ROUND_SECONDS);
      const cpuUs = ((allThreadsMs(proxy.pid) - before) / requests) * 1_000;
      if (number >= 0) costs.get(name)?.push(cpuUs);
      say(
        `${number < 0 ? "warm-up" : `${number + 1} of ${rounds}`} ${name}: ${cpuUs.toFixed(1)} us`,
      );
    }
  }
  const [cpu = 0, envoyCpu = 0, haproxyCpu = 0, floorCpu = 0] = [...costs.values()].map((all) =>
    round(median(all)),
  );
  const [rss = 0, envoyRss = 0, haproxyRss = 0] = contestants.map(({ proxy }) =>
    round(residentBytes(proxy.pid) / 1e6),
  );
  const before = contestants.map(({ proxy }) => allThreadsMs(proxy.pid));
  await sleep(IDLE_SECONDS * 1_000);
  const [idle = 0, envoyIdle = 0] = contestants.map(({ proxy }, i) =>
    round((allThreadsMs(proxy.pid) - (before[i] ?? 0)) / IDLE_SECONDS / 10),
  );
  return {
    figures: {
      cpu_us: cpu,
      cpu_ratio_envoy: round(envoyCpu / cpu),
      cpu_ratio_haproxy: round(haproxyCpu / cpu),
      cpu_ratio_floor: round(floorCpu / cpu),
      rss_mb: rss,
      rss_ratio_envoy: round(rss / envoyRss),
      idle_cpu_percent: idle,
    },
    peers: {
      envoy_cpu_us: envoyCpu,
      envoy_rss_mb: envoyRss,
      envoy_idle_cpu_percent: envoyIdle,
      haproxy_cpu_us: haproxyCpu,
      haproxy_rss_mb: haproxyRss,
      floor_cpu_us: floorCpu,
      floor_cpu_ratio_envoy: round(envoyCpu / floorCpu),
    },
  };
}
