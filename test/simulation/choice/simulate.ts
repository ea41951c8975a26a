import { once } from "node:events";
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";
import { AMBIGUOUS_CLASSES } from "./ambiguity.ts";
import { describeRegrets, describeSeed, describeViolations, meanOf } from "./describe.ts";
import { type ChoiceVerdict, judgeSeed } from "./judge.ts";
import { VIOLATIONS } from "./oracle.ts";
import type { ChoiceTask } from "./worker.ts";

type Figures = Record<string, number>;

/** Runs the seeds on all cores, and prints their violations. */
export async function simulateChoice(
  first: number,
  count: number,
  planted: string,
): Promise<Figures> {
  const seeds = Array.from({ length: count }, (_, i) => first + i);
  const workers = Math.min(availableParallelism(), count);
  const shares = Array.from({ length: workers }, async (_, place) => {
    const workerData: ChoiceTask = {
      seeds: seeds.filter((seed) => seed % workers === place),
      planted,
    };
    const [verdicts] = await once(
      new Worker(new URL("./worker.ts", import.meta.url), { workerData }),
      "message",
    );
    return verdicts as ChoiceVerdict[];
  });
  const verdicts = (await Promise.all(shares)).flat().sort((a, b) => a.seed - b.seed);
  await print([...describeViolations(verdicts), ...describeRegrets(verdicts)]);
  return figuresOf(verdicts);
}

/** Runs one seed, and prints its timeline. */
export async function explainChoice(seed: number, planted: string): Promise<Figures> {
  const judged = await judgeSeed(seed, planted);
  await print(describeSeed(judged));
  return figuresOf([judged.verdict]);
}

/** Waits for the write, because the process exits next, which would truncate long output to a pipe. */
function print(lines: readonly string[]): Promise<unknown> {
  return new Promise((resolve) =>
    process.stderr.write(lines.map((line) => `${line}\n`).join(""), resolve),
  );
}

function figuresOf(verdicts: readonly ChoiceVerdict[]): Figures {
  const count = (has: (verdict: ChoiceVerdict) => unknown): number => verdicts.filter(has).length;
  const regrets = verdicts.flatMap(({ regret }) => regret ?? []);
  return {
    scenarios: verdicts.length,
    regret: meanOf(regrets.map(({ own }) => own)),
    regret_of_staying: meanOf(regrets.map(({ ofStaying }) => ofStaying)),
    ...Object.fromEntries(
      VIOLATIONS.map((kind) => [kind, count(({ findings }) => findings[kind])]),
    ),
    violations: count(({ findings }) => VIOLATIONS.some((kind) => findings[kind])),
    ambiguous: count(({ ambiguousClasses }) => ambiguousClasses[0]),
    ...Object.fromEntries(
      Object.keys(AMBIGUOUS_CLASSES).map((name) => [
        `ambiguous_${name}`,
        count(({ ambiguousClasses }) => ambiguousClasses.includes(name)),
      ]),
    ),
    excused: count(({ excused }) => excused),
  };
}
