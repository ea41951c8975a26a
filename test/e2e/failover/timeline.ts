/** Runs one failover scenario: warm-up, fault, measurement and recovery. */

import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadLoop } from "../../support/load/load-loop.ts";
import type { FaultableInstance } from "../../support/proxy/faultable-instance.ts";
import type { SendRequest } from "../../support/proxy/request-senders.ts";
import { type FailoverScenario, INSTANCE_LAYOUTS } from "./scenarios.ts";

/**
 * The client timeout, which also detects hangs. As in many real clients, it is far below Weir's default request
 * timeout.
 */
const PATIENCE_MS = 2_000;

const WARM_UP_MS = 2_000;

/** The fraction of the settling time after which a `recovers` scenario clears its fault. */
const RECOVERS_AFTER = 0.3;

/** How long traffic may take to return: the longest ejection, plus time for a health check to pass. */
const MAX_RETURN_MS = 40_000;

export interface FailoverTiming {
  /** The time from the first observable failure to the start of the measurement. */
  readonly settleMs: number;
  readonly measureMs: number;
}

export interface LoadSender {
  readonly send: SendRequest;
  readonly perSecond: number;
}

export interface FailoverOutcome {
  /** The success rate during the measurement, per sender. */
  readonly successPercents: readonly number[];
  /** Whether the first sender's requests reach the recovered instances again. */
  readonly hasReturned: boolean;
}

interface Sample {
  readonly atMs: number;
  readonly instance: string | undefined;
}

/** Runs one scenario for all senders at once. @param senders the first sender must be the one that uses Weir */
export async function runFailoverScenario(
  scenario: FailoverScenario,
  instances: readonly FaultableInstance[],
  senders: readonly LoadSender[],
  { settleMs, measureMs }: FailoverTiming,
): Promise<FailoverOutcome> {
  const loads = senders.map(startLoad);
  const samples = loads[0]?.answers ?? [];
  try {
    await delay(WARM_UP_MS);
    const countAt = ({ spec }: FaultableInstance, sinceMs = 0): number =>
      samples.filter(({ atMs, instance }) => atMs >= sinceMs && instance === spec.name).length;
    // Make the busiest primary instances fail, because a hashing policy sends all requests to one instance.
    const { primaries, failing: count } = INSTANCE_LAYOUTS[scenario.layout];
    const failing = instances
      .slice(0, primaries)
      .sort((a, b) => countAt(b) - countAt(a))
      .slice(0, count);
    const used = failing.filter((instance) => countAt(instance) > 0);
    const recover = () => Promise.all(failing.map((instance) => instance.recover()));
    for (const instance of failing) instance.fail(scenario.fault);
    const failedAtMs = performance.now();
    const fromMs = failedAtMs + (scenario.fault === "hangs" ? PATIENCE_MS : 0) + settleMs;
    const toMs = fromMs + measureMs;
    const recoversAtMs =
      scenario.failure === "recovers" ? fromMs - (1 - RECOVERS_AFTER) * settleMs : toMs;
    await delay(recoversAtMs - failedAtMs);
    await recover();
    await delay(Math.max(0, toMs - performance.now()));
    const hasReturned = await waitUntil(
      "the traffic has returned",
      () => used.length > 0 && used.every((instance) => countAt(instance, recoversAtMs) >= 5),
      { timeoutMs: MAX_RETURN_MS, intervalMs: 250 },
    ).catch(() => false);
    await Promise.all(loads.map((load) => load.finish()));
    const successPercents = loads.map((load) => successPercent(load.answers, fromMs, toMs));
    return { successPercents, hasReturned };
  } finally {
    await Promise.all(loads.map((load) => load.stop()));
  }
}

/** Starts an open-loop load, so that hanging requests do not reduce the number of samples. */
function startLoad({ send, perSecond }: LoadSender): LoadLoop<Sample> {
  return new LoadLoop({ everyMs: 1_000 / perSecond }, async (_, atMs) => ({
    atMs,
    instance: await send(PATIENCE_MS),
  }));
}

function successPercent(samples: readonly Sample[], fromMs: number, toMs: number): number {
  const measured = samples.filter(({ atMs }) => atMs >= fromMs && atMs < toMs);
  const served = measured.filter(({ instance }) => instance !== undefined);
  return (100 * served.length) / Math.max(1, measured.length);
}
