import { setTimeout as delay } from "node:timers/promises";
import { Clients, DEADLINE_MS, type Workload } from "./clients.ts";
import { withCpuLimit } from "./cpu-limit.ts";

const OVERLOAD_FACTOR = 3;

/** The CPU limit keeps the peak near this rate, so that the load generator can offer a multiple of it. */
const WANTED_PEAK = 800;
const CPU_SHARE = { min: 0.05, max: 0.2 };

/** Enough to saturate a port without a backlog. */
const PEAK_CONCURRENCY = 64;

/** Each phase runs for `leadMs` before its responses count. */
const WARM_UP = { leadMs: 8_000, countMs: 2_000 };
const OVERLOAD = { leadMs: 2 * DEADLINE_MS, countMs: 12_000 };

/** Long enough for the queues to fill and to reject their oldest work. */
const LONG_OVERLOAD = { leadMs: 35_000, countMs: 25_000 };

/** A workload, and the process that serves it. */
export interface Target extends Workload {
  readonly pid: number;
}

/** Successful responses per second. */
export interface Goodput {
  readonly peak: number;
  readonly overloaded: number;
}

/**
 * Saturates `twin` while it overloads `subject`. The speed of a shared machine drifts too much to measure the peak at another time.
 * The subject gets three requests for each response of the twin, however slowly the subject responds.
 */
export async function measureGoodput(
  subject: Target,
  twin: Target,
  isLong: boolean,
): Promise<Goodput> {
  const [crowd, reference] = [new Clients(subject), new Clients(twin)];
  let phase: "warm-up" | "overload" | "over" = "warm-up";
  const warmUp = (): void => void (phase === "warm-up" && crowd.send(warmUp));
  const saturate = (): void => {
    if (phase !== "over") reference.send(saturate);
    if (phase === "overload") for (let i = 0; i < OVERLOAD_FACTOR; i++) crowd.send();
  };
  for (let i = 0; i < PEAK_CONCURRENCY; i++) {
    warmUp();
    saturate();
  }
  const wantedShare = WANTED_PEAK / (await successRate(reference, WARM_UP));
  const share = Math.min(CPU_SHARE.max, Math.max(CPU_SHARE.min, wantedShare));
  const measure = async (): Promise<Goodput> => {
    phase = "overload";
    const times = isLong ? LONG_OVERLOAD : OVERLOAD;
    const [peak, overloaded] = await Promise.all([
      successRate(reference, times),
      successRate(crowd, times),
    ]);
    return { peak, overloaded };
  };
  try {
    return await withCpuLimit(twin.pid, share, () => withCpuLimit(subject.pid, share, measure));
  } finally {
    phase = "over";
    crowd.close();
    reference.close();
  }
}

async function successRate(clients: Clients, { leadMs, countMs }: typeof WARM_UP): Promise<number> {
  await delay(leadMs);
  const [before, startMs] = [clients.successes, performance.now()];
  await delay(countMs);
  return (1_000 * (clients.successes - before)) / (performance.now() - startMs);
}
