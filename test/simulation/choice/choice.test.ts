import { expect, test } from "vitest";
import { describeSeed, describeViolations } from "./describe.ts";
import { type ChoiceVerdict, judgeSeed } from "./judge.ts";
import { drawScenario } from "./scenario.ts";

test("no scenario with up to ten requests a second is forbidden, harmed, stuck or missed", async () => {
  const verdicts: ChoiceVerdict[] = [];
  for (let seed = 1; verdicts.length < 120; seed++)
    if (drawScenario(seed).gapMs >= 100) verdicts.push((await judgeSeed(seed)).verdict);
  expect(describeViolations(verdicts)).toEqual([]);
});

test("a seed determines the whole run", async () => {
  expect(describeSeed(await judgeSeed(5))).toEqual(describeSeed(await judgeSeed(5)));
});

/** Each of these rare scenarios depends on a rule that the first seeds do not reach. */
const KEPT_SEEDS = [
  385, 2426, 3549, 10239, 11094, 12604, 20008, 20533, 21306, 21867, 24274, 34771, 35604, 40390,
  146592, 149461, 542374, 544375, 1177181, 1180032,
];

test("the kept seeds have no violation [full]", async () => {
  const verdicts: ChoiceVerdict[] = [];
  for (const seed of KEPT_SEEDS) verdicts.push((await judgeSeed(seed)).verdict);
  expect(describeViolations(verdicts)).toEqual([]);
});
