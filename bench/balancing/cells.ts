/** Simulates many cells, as many at once as there are cores. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import type { SimPolicy } from "../../test/simulation/balancing/fleet.ts";
import { end, pathOf } from "../processes.ts";
import type { CellAnswer, CellOrder } from "./worker.ts";

const SEEDS = [11, 12, 13];

/** Means over the seeds. */
export interface CellMean {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly errorsPercent: number;
  readonly awayPercent: number;
}

export interface CellName {
  readonly scenario: string;
  readonly policy: SimPolicy;
  readonly loadPercent: number;
}

/** @param isPrecise whether a cell gets all seeds, or the first. @returns the results in the order of `names` */
export async function simulateAll(
  names: readonly CellName[],
  isPrecise: (name: CellName) => boolean,
  say: (line: string) => void,
): Promise<CellMean[]> {
  const orders = names.flatMap((name, cell) =>
    SEEDS.slice(0, isPrecise(name) ? undefined : 1).map((seed) => ({ ...name, seed, cell })),
  );
  const answers: CellAnswer[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    const worker = fork(pathOf("balancing/worker.ts"));
    const ended = once(worker, "exit").then(() => {
      throw new Error("a simulation ended early; its message is above");
    });
    ended.catch(() => {});
    while (next < orders.length) {
      const index = next++;
      const answered = once(worker, "message");
      worker.send(orders[index] as CellOrder);
      const [answer] = await Promise.race([answered, ended]);
      answers[index] = answer as CellAnswer;
      if (index % 25 === 24) say(`${index + 1} of ${orders.length} runs`);
    }
    await end(worker);
  };
  await Promise.all(Array.from({ length: availableParallelism() }, work));
  return names.map((_, i) => meanOf(answers.filter((_, index) => orders[index]?.cell === i)));
}

function meanOf(answers: readonly CellAnswer[]): CellMean {
  const mean = (value: (answer: CellAnswer) => number): number =>
    answers.reduce((sum, answer) => sum + value(answer), 0) / answers.length;
  return {
    p50Ms: mean(({ p50Ms }) => p50Ms),
    p99Ms: mean(({ p99Ms }) => p99Ms),
    errorsPercent: mean(({ errorsPercent }) => errorsPercent),
    awayPercent: mean(({ awayPercent }) => awayPercent),
  };
}
