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
