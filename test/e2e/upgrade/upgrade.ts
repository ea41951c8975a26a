import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { runPlainUpgrade } from "./plain-upgrade.ts";
import { runSecuredUpgrade } from "./secured-upgrade.ts";
import { buildEarlierRelease, isInHistory, readRelease } from "./upgrade-release.ts";

/** The upgrade scenarios, each with the commit of the release that it starts from. */
const PARTS = [
  { name: "plain", commit: "97a7109", run: runPlainUpgrade },
  { name: "secured", commit: "696fd000", run: runSecuredUpgrade },
  { name: "latest", commit: "719327a3f", run: runSecuredUpgrade },
] as const;

/** Upgrades from earlier releases to this build and back, under load. Sums the figures of all scenarios. */
export async function runUpgradeScenarios(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const parts = PARTS.filter(({ name }) => name === (scale.only ?? name));
  if (parts.length === 0) throw new Error("--only must be plain, secured or latest");
  const figures: Record<string, number> = {};
  const shortfalls: string[] = [];
  for (const [at, { name, commit, run }] of parts.entries()) {
    const checkout = at === 0 ? scale.upgrade?.checkout : undefined;
    const isOwn = scale.isSmall && checkout === undefined && !isInHistory(commit);
    if (isOwn) say(`${name}: the git history lacks ${commit}, so this build replaces itself`);
    const part = await Stage.run(say, (stage) =>
      run(
        stage,
        isOwn ? readRelease(WEIR_BUNDLE_PATH) : buildEarlierRelease(stage, commit, checkout),
        scale,
      ),
    );
    say(`${name}: ${JSON.stringify(part.result.figures)}`);
    for (const [figure, value] of Object.entries(part.result.figures))
      figures[figure] = (figures[figure] ?? 0) + Number(value);
    shortfalls.push(...part.shortfalls.map((line) => `${name}: ${line}`));
  }
  return buildRunOutcome("upgrade", figures, shortfalls);
}
