import { setTimeout as delay } from "node:timers/promises";
import { cpuMs } from "../processes.ts";
import { type Clients, DEADLINE_MS } from "./clients.ts";
import { withCpuLimit } from "./cpu-limit.ts";

const OVERLOAD_FACTOR = 3;

/** The CPU limit keeps the peak near this rate, so that the load generator can offer a multiple of it. */
const WANTED_PEAK = 800;
const CPU_SHARE = { min: 0.1, max: 0.2 };

/** Enough to saturate a port without a backlog. */
const PEAK_CONCURRENCY = 64;

const WARM_UP_MS = 4_000;
const SEND_INTERVAL_MS = 10;

/** The overload runs for `leadMs` before its responses count. */
const OVERLOAD = { leadMs: 2 * DEADLINE_MS, countMs: 12_000 };
const REHEARSAL = { leadMs: 0, countMs: 5_000 };

/** Long enough for the queues to fill and to reject their oldest work. */
const LONG_OVERLOAD = { leadMs: 35_000, countMs: 25_000 };

/** A process and its clients. */
export interface Target {
  readonly clients: Clients;
  readonly pid: number;
}

/** Successful responses per second. */
export interface Goodput {
  readonly peak: number;
  readonly overloaded: number;
  /** The share of its CPU limit that the twin used. A low share means that the load generator limited the peak. */
  readonly saturation: number;
  /** The requests sent to the subject for each response of the twin. */
  readonly offered: number;
}

/**
 * Saturates `twin` while it overloads `subject`. The speed of a shared machine drifts too much to measure the peak at another time.
 * The subject gets three times the twin's rate of responses, however slowly the subject responds.
 */
export async function measureGoodput(
  subject: Target,
  twin: Target,
  isLong: boolean,
): Promise<Goodput> {
  // The first overload makes V8 recompile the request path, which takes half a minute under the CPU limit.
  if (!isLong) await warmUpAndOverload(subject, twin, REHEARSAL);
  return warmUpAndOverload(subject, twin, isLong ? LONG_OVERLOAD : OVERLOAD);
}

async function warmUpAndOverload(
  subject: Target,
  twin: Target,
  times: typeof OVERLOAD,
): Promise<Goodput> {
  const [crowd, reference] = [subject.clients, twin.clients];
  let phase: "warm-up" | "overload" | "over" = "warm-up";
  const warmUp = (): void => void (phase === "warm-up" && crowd.send(warmUp));
  const saturate = (): void => {
    if (phase !== "over") reference.send(saturate);
  };
  for (let i = 0; i < PEAK_CONCURRENCY; i++) {
    warmUp();
    saturate();
  }
  await delay(WARM_UP_MS);
  const secondsPerRequest = await cpuSecondsPerRequest(twin);
  const wantedShare = WANTED_PEAK * secondsPerRequest;
  const share = Math.min(CPU_SHARE.max, Math.max(CPU_SHARE.min, wantedShare));
  const measure = async (): Promise<Goodput> => {
    phase = "overload";
    const beforeMs = cpuMs(twin.pid);
    const load = offerSteadily(crowd, reference, share / secondsPerRequest);
    const [peak, overloaded, sent] = await Promise.all([
      ratePerSecond(() => reference.successes, times),
      ratePerSecond(() => crowd.successes, times),
      ratePerSecond(load.sentCount, times),
    ]);
    load.stop();
    const saturation = (cpuMs(twin.pid) - beforeMs) / (share * (times.leadMs + times.countMs));
    return { peak, overloaded, saturation, offered: sent / peak };
  };
  try {
    return await withCpuLimit(twin.pid, share, () => withCpuLimit(subject.pid, share, measure));
  } finally {
    phase = "over";
    crowd.close();
    reference.close();
  }
}

/**
 * Sends requests at a multiple of the twin's average rate. Following its individual responses would leave the subject without
 * requests whenever the twin collects garbage, so the subject's goodput would include the pauses of both processes.
 * @param expectedRate counts as one second of the average, so that the overload starts at full strength
 */
function offerSteadily(
  crowd: Clients,
  reference: Clients,
  expectedRate: number,
): { sentCount(): number; stop(): void } {
  const [before, startMs] = [reference.successes, performance.now()];
  let [due, sent, lastMs] = [0, 0, startMs];
  const timer = setInterval(() => {
    const nowMs = performance.now();
    const perMs = (expectedRate + reference.successes - before) / (1_000 + nowMs - startMs);
    due += OVERLOAD_FACTOR * perMs * (nowMs - lastMs);
    lastMs = nowMs;
    for (; sent < due; sent++) crowd.send();
  }, SEND_INTERVAL_MS);
  return { sentCount: () => sent, stop: () => clearInterval(timer) };
}

async function ratePerSecond(
  count: () => number,
  { leadMs, countMs }: typeof OVERLOAD,
): Promise<number> {
  await delay(leadMs);
  const [before, startMs] = [count(), performance.now()];
  await delay(countMs);
  return (1_000 * (count() - before)) / (performance.now() - startMs);
}

async function cpuSecondsPerRequest({ pid, clients }: Target): Promise<number> {
  const [beforeMs, before] = [cpuMs(pid), clients.successes];
  await delay(1_000);
  return (cpuMs(pid) - beforeMs) / 1_000 / (clients.successes - before);
}
