/** Runs the seeds that it is told, one message a seed. */

import { ALL_BREAKS, wholePlanOf } from "./features/all.ts";
import { run } from "./run.ts";

/** What a worker is asked: a range of seeds, the number of workers that share it, and its place among them. */
export interface Order {
  readonly first: number;
  readonly count: number;
  readonly every: number;
  readonly place: number;
  readonly planted: string;
  /** 0: as each seed says. */
  readonly replicas: number;
}

/** How one seed went. */
export interface Outcome {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly wronglyAllowed: number;
  readonly stepCount: number;
  readonly fired: readonly (readonly [string, number])[];
  readonly convergedMs: number;
}

/** The parent is gone: the rest of the run is useless. */
process.once("disconnect", () => process.exit(1));

process.once("message", (order: Order) => {
  work(order).then(
    () => process.exit(0),
    (error: unknown) => {
      process.stderr.write(`${error instanceof Error ? error.stack : String(error)}\n`);
      process.exit(1);
    },
  );
});

async function work({ first, count, every, place, planted, replicas }: Order): Promise<void> {
  for (let seed = first; seed < first + count; seed++) {
    // In pairs, since every other seed takes twice as long.
    if (Math.floor((seed - first) / 2) % every !== place) continue;
    const result = await run(wholePlanOf(seed, replicas), { planted: ALL_BREAKS[planted] });
    const { violation, stepCount, fired, convergedMs, wronglyAllowed } = result;
    const outcome: Outcome = {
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
