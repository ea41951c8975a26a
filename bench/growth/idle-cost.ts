/** The CPU time that processes use without any operation, which would otherwise count as the operation's cost. */
import { setTimeout as delay } from "node:timers/promises";
import { median } from "../median.ts";
import { type Metered, usageOf } from "./meters.ts";

const STEP_MS = 20;
const STEPS = 150;

/** A process that uses more than this share of a core still works on its set-up. */
const CALM_SHARE = 0.08;
const MAX_ATTEMPTS = 5;

/** Returns the idle CPU time within a period of this length. */
export type IdleCost = (periodMs: number) => number;

/** @param isBusy whether the processes have steady work, and so never become calm */
export async function measureIdleCost(
  processes: readonly Metered[],
  isBusy: boolean,
): Promise<IdleCost> {
  const wholeMs = STEPS * STEP_MS;
  for (let attempt = 1; ; attempt++) {
    const cost = await sampleIdleCost(processes);
    const isCalm = cost(wholeMs) <= CALM_SHARE * wholeMs * processes.length;
    if (isBusy || isCalm || attempt === MAX_ATTEMPTS) return cost;
  }
}

/**
 * Periodic work comes in bursts, which the median of short rounds leaves out. Subtracting the mean rate would then
 * take too much, so the idle cost is the median over periods of the round's own length.
 */
async function sampleIdleCost(processes: readonly Metered[]): Promise<IdleCost> {
  const samples: { atMs: number; cpuMs: number }[] = [];
  while (samples.length <= STEPS) {
    samples.push({ atMs: performance.now(), cpuMs: usageOf(processes).cpuMs });
    await delay(STEP_MS);
  }
  return (periodMs) => {
    const steps = Math.min(STEPS, Math.ceil(periodMs / STEP_MS));
    const rates = samples.flatMap((from, i) => {
      const to = samples[i + steps];
      return to === undefined ? [] : (to.cpuMs - from.cpuMs) / (to.atMs - from.atMs);
    });
    return median(rates) * periodMs;
  };
}
