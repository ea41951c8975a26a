import { HealthMonitor } from "../../../client/health-monitor.ts";
import { createProbePlan } from "../../../proxy/local-instances.ts";
import { HEALTHY_PROBE_STATE, STARTING_PROBE_STATE } from "../../../shared/core/probe-state.ts";
import type { Random } from "../../../shared/core/random.ts";
import type { ProbeResult, Prober } from "../../../shared/probe/prober.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { SidecarConfig } from "./config.ts";
import { kubeletProber } from "./kubelet-prober.ts";

export type SidecarSettings = SidecarConfig["sidecar"];

type PodProbe = NonNullable<SidecarSettings["probes"]>[number];

export interface ProbeDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly prober: Prober;
}

const WAITING: ProbeResult = { ok: false, detail: "its probe has not passed yet" };

/** Runs a pod's probes in the agent while the kubelet's result is unavailable. */
export class PodProbes {
  readonly #deps: ProbeDependencies;
  readonly #monitor: HealthMonitor;
  readonly #failing = new Map<string, string>();

  /**
   * @param programHost returns the host at which the service's own port is checked
   * @param wasReady whether the pod was already ready; if so, startup probes and initial delays are skipped
   */
  constructor(
    settings: SidecarSettings,
    programHost: () => string,
    wasReady: boolean,
    deps: ProbeDependencies,
  ) {
    const { host, probes = [] } = settings;
    this.#deps = { ...deps, prober: kubeletProber(settings, deps.prober) };
    this.#monitor = new HealthMonitor({
      ...deps,
      onChange: (key, health, detail) => this.#changed(key, probes[Number(key)], health, detail),
    });
    for (const [i, probe] of probes.entries()) {
      if (wasReady && probe.isStartup) continue;
      if (!wasReady) this.#changed(String(i), probe, "unhealthy", WAITING.detail);
      const hostOf = probe.container === undefined ? programHost : () => host;
      const prober = this.#proberOf(wasReady ? 0 : probe.delay, hostOf);
      // As in the kubelet, a pod needs the full number of successes even to become ready for the first time.
      const unready = { ...STARTING_PROBE_STATE, isProven: probe.rise > 1 };
      const plan = { ...createProbePlan(probe, host, probe.port), prober };
      this.#monitor.add(String(i), plan, wasReady ? HEALTHY_PROBE_STATE : unready);
    }
  }

  /** The error of a failing probe; `undefined` while all probes pass. */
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

  /** The agent cannot see a container start, so the initial delay counts from the first accepted connection. */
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
        return prober.probe(target, timeoutMs, signal);
      },
    };
  }
}
