/** A worker thread that judges its share of the seeds, and sends the verdicts to its parent. */

import { parentPort, workerData } from "node:worker_threads";
import { type ChoiceVerdict, judgeSeed } from "./judge.ts";

export interface ChoiceTask {
  readonly seeds: readonly number[];
  readonly planted: string;
}

const { seeds, planted } = workerData as ChoiceTask;
const verdicts: ChoiceVerdict[] = [];
for (const seed of seeds) {
  const { verdict } = await judgeSeed(seed, planted).catch((error: unknown) => {
    throw new Error(`seed ${seed}: ${error instanceof Error ? error.stack : String(error)}`);
  });
  verdicts.push(verdict);
}
parentPort?.postMessage(verdicts);
