/** A worker process that runs its share of the seeds, and sends one message per seed to its parent. */

import { ALL_PLANTED_FAULTS, planWithFeatures } from "./features/all.ts";
import { runPlan } from "./run.ts";

/** A worker's task: a range of seeds, the number of workers (`every`), and this worker's index (`place`). */
export interface SimWorkerTask {
  readonly first: number;
  readonly count: number;
  readonly every: number;
  readonly place: number;
  readonly planted: string;
  /** The replica count, or 0 to use each seed's own count. */
  readonly replicas: number;
}

/** The result of running one seed. */
export interface SeedOutcome {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly wronglyAllowed: number;
  readonly stepCount: number;
  readonly fired: readonly (readonly [string, number])[];
  readonly convergedMs: number;
}

/** Exit when the parent does, because nothing would read the results. */
process.once("disconnect", () => process.exit(1));

process.once("message", (order: SimWorkerTask) => {
  work(order).then(
    () => process.exit(0),
    (error: unknown) => {
      process.stderr.write(`${error instanceof Error ? error.stack : String(error)}\n`);
      process.exit(1);
    },
  );
});

async function work({
  first,
  count,
  every,
  place,
  planted,
  replicas,
}: SimWorkerTask): Promise<void> {
  for (let seed = first; seed < first + count; seed++) {
    // Workers take seeds in pairs to balance the load, because every second seed takes twice as long.
    if (Math.floor((seed - first) / 2) % every !== place) continue;
    const result = await runPlan(planWithFeatures(seed, replicas), {
      planted: ALL_PLANTED_FAULTS[planted],
    });
    const { violation, stepCount, fired, convergedMs, wronglyAllowed } = result;
    const outcome: SeedOutcome = {
      seed,
      violation,
      stepCount,
      fired: [...fired],
      convergedMs,
      wronglyAllowed,
    };
    await new Promise((resolve) => process.send?.(outcome, resolve));
  }
}
