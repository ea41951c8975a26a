import { HealthMonitor } from "../../../client/health-monitor.ts";
import { MAX_REDIRECTS, redirected } from "../../../client/probe-redirect.ts";
import { PROVEN, UNPROVEN } from "../../../core/health/probe-state.ts";
import { withoutBrackets } from "../../../core/model/host-port.ts";
import type { Random } from "../../../core/model/random.ts";
import { probePlan } from "../../../data-plane/local-instances.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { ProbeResult, Prober, ProbeTarget } from "../../../ports/prober.ts";
import type { SidecarConfig } from "./config.ts";

export type SidecarSettings = SidecarConfig["sidecar"];

type PodProbe = NonNullable<SidecarSettings["probes"]>[number];

export interface ProbeDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly prober: Prober;
}

const WAITING: ProbeResult = { ok: false, detail: "its probe has not passed yet" };

/** The agent's copies of a pod's probes, from one point in time on. */
export class PodProbes {
  readonly #deps: ProbeDependencies;
  readonly #monitor: HealthMonitor;
  readonly #failing = new Map<string, string>();

  /**
   * @param programHost where the service's own port is checked
   * @param wasReady at that time; its startup probes and delays are then over
   */
  constructor(
    { host, probes = [] }: SidecarSettings,
    programHost: () => string,
    wasReady: boolean,
    deps: ProbeDependencies,
  ) {
    this.#deps = deps;
    this.#monitor = new HealthMonitor({
      ...deps,
      onChange: (key, health, detail) => this.#changed(key, probes[Number(key)], health, detail),
    });
    for (const [i, probe] of probes.entries()) {
      if (wasReady && probe.isStartup) continue;
      if (!wasReady) this.#changed(String(i), probe, "unhealthy", WAITING.detail);
      const hostOf = probe.container === undefined ? programHost : () => host;
      const prober = this.#proberOf(wasReady ? 0 : probe.delay, hostOf);
      // For the kubelet, the first success counts no more than later ones.
      const unready = { ...UNPROVEN, isProven: probe.rise > 1 };
      const plan = { ...probePlan(probe, host, probe.port), prober };
      this.#monitor.add(String(i), plan, wasReady ? PROVEN : unready);
    }
  }

  /** `undefined` while all pass. */
  get problem(): string | undefined {
    return this.#failing.values().next().value;
  }

  stop(): void {
    this.#monitor.stop();
  }

  #changed(key: string, probe: PodProbe | undefined, health: string, detail: string): void {
    if (health !== "healthy") {
      this.#failing.set(key, `${probe?.container ?? "the program"}: ${detail}`);
      return;
    }
    this.#failing.delete(key);
    if (probe?.isStartup) this.#monitor.remove(key);
  }

  /** The agent does not see a container start, so a delay runs from its first accepted connection. */
  #proberOf(delayMs: number, hostOf: () => string): Prober {
    const { clock, prober } = this.#deps;
    let dueAtMs = delayMs === 0 ? Number.NEGATIVE_INFINITY : undefined;
    return {
      async probe(planned, timeoutMs, signal) {
        const target = { ...planned, host: hostOf() };
        if (dueAtMs === undefined) {
          const { host, port } = target;
          const opened = await prober.probe({ kind: "tcp", host, port }, timeoutMs, signal);
          if (!opened.ok) return opened;
          dueAtMs = clock.nowMs() + delayMs;
        }
        if (clock.nowMs() < dueAtMs) return { ...WAITING, isStarting: true };
        return asKubelet(prober, target, timeoutMs, signal);
      },
    };
  }
}

/** The kubelet follows redirects within the pod, and takes any other for a success. */
async function asKubelet(
  prober: Prober,
  first: ProbeTarget,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<ProbeResult> {
  let target = first;
  for (let count = 0; count < MAX_REDIRECTS; count++) {
    const result = await prober.probe(target, timeoutMs, signal);
    const { status = 0, location = "" } = result;
    const named = withoutBrackets(URL.parse(location)?.hostname ?? first.host);
    const next = target.kind === "http" && redirected(target, status, result.location);
    if (!next || named !== first.host || next.host !== first.host) return result;
    target = next.tls ? { ...next, tls: { ...next.tls, isTrusted: true } } : next;
  }
  return { ok: false, detail: `stopped after ${MAX_REDIRECTS} redirects` };
}
