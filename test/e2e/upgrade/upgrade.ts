import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { runPlainUpgrade } from "./plain-upgrade.ts";
import { runSecuredUpgrade } from "./secured-upgrade.ts";
import {
  buildEarlierRelease,
  isInHistory,
  LATEST_RELEASE,
  readRelease,
} from "./upgrade-release.ts";

const PARTS = [
  { name: "plain", run: runPlainUpgrade },
  { name: "secured", run: runSecuredUpgrade },
] as const;

/** Upgrades from the latest release to this build and back, under load. Sums the figures of all parts. */
export async function runUpgradeScenarios(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const parts = PARTS.filter(({ name }) => name === (scale.only ?? name));
  if (parts.length === 0) throw new Error("--only must be plain or secured");
  const figures: Record<string, number> = {};
  const shortfalls: string[] = [];
  const checkout = scale.upgrade?.checkout;
  const isOwn = scale.isSmall && checkout === undefined && !isInHistory(LATEST_RELEASE);
  if (isOwn) say(`the git history lacks ${LATEST_RELEASE}, so this build replaces itself`);
  for (const { name, run } of parts) {
    const part = await Stage.run(say, (stage) =>
      run(
        stage,
        isOwn
          ? readRelease(WEIR_BUNDLE_PATH)
          : buildEarlierRelease(stage, LATEST_RELEASE, checkout),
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
