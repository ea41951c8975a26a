/** Injects faults into three joined regions under load, and checks the ten guarantees. See README.md. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Random } from "../../../src/shared/core/random.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { HistoryRecorder } from "../nemesis/recorder.ts";
import { buildEarlierRelease, LATEST_RELEASE, type Release } from "../upgrade/upgrade-release.ts";
import { GUARANTEES, type Guarantee } from "./history.ts";
import { RegionNetwork, ROUND_TRIP_MS } from "./network.ts";
import { SMALL_SCHEDULE, type Step, scheduleOf, UPGRADE_SCHEDULE } from "./schedule.ts";
import { World } from "./world.ts";

const PRINTED_VIOLATIONS = 30;

interface Plan {
  readonly name: string;
  readonly steps: readonly Step[];
  readonly random: Random;
  readonly isSmall: boolean;
  /** Whether the steps must exercise all guarantees. */
  readonly isComplete: boolean;
  readonly releaseOfEu?: (stage: Stage) => Release;
}

export function runRegionsScenario(
  { isSmall, only, nemesis: { seed } }: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const random = seededRandom(seed);
  const steps = selected(isSmall ? SMALL_SCHEDULE : scheduleOf(random, seededRandom(~seed)), only);
  const isComplete = !isSmall && only === undefined;
  return run({ name: "regions", steps, random, isSmall, isComplete }, say);
}

/** Joins a region of an earlier release with two current regions, and finally restores its backup. */
export function runRegionsUpgrade(
  { isSmall, only, upgrade, nemesis: { seed } }: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const plan: Plan = {
    name: "regions-upgrade",
    steps: selected(UPGRADE_SCHEDULE, only),
    random: seededRandom(seed),
    isSmall,
    isComplete: false,
    releaseOfEu: (stage) => buildEarlierRelease(stage, LATEST_RELEASE, upgrade?.checkout),
  };
  return run(plan, say);
}

function run(plan: Plan, say: (line: string) => void): Promise<RunOutcome> {
  const { steps, random, isSmall, releaseOfEu } = plan;
  return Stage.run(say, async (stage) => {
    const release = releaseOfEu?.(stage);
    const recorder = new HistoryRecorder(stage);
    const world = new World(
      { stage, recorder, network: await RegionNetwork.create(stage) },
      isSmall,
    );
    world.regions.eu.release = release;
    try {
      await world.start(random);
      stage.note(
        `three regions have joined; the callers are ${world.callers.map(({ name }) => name).join(", ")}`,
      );
      for (const step of steps) await step.run(world);
      await world.load.stop();
    } finally {
      const {
        startedAt,
        history: { stalls },
      } = recorder;
      await writeFile(
        join(stage.directory, "history.json"),
        JSON.stringify({ startedAt, stalls, ...world.observer.history }),
      );
    }
    recorder.assertSound();
    return judge(world, plan);
  });
}

function selected(steps: readonly Step[], only: string | undefined): readonly Step[] {
  const names = new Set(steps.map(({ name }) => name));
  const wanted = only?.split(",") ?? [...names];
  if (!wanted.every((name) => names.has(name)))
    throw new Error(`--only takes some of ${[...names]}`);
  return steps.filter(({ name }) => wanted.includes(name));
}

function judge(
  { observer: { history }, hosts, environment }: World,
  { name: runName, isComplete }: Plan,
): RunOutcome {
  const { requests, faults } = history;
  const { exits } = environment.recorder.history;
  const violations = history.violations(
    hosts.flatMap(({ applications }) => applications.flatMap(({ arrivals }) => arrivals)),
  );
  const names = Object.keys(GUARANTEES) as Guarantee[];
  const held = names.filter(
    (name) =>
      history.unobserved(name).length === 0 &&
      !violations.some(({ guarantee }) => guarantee === name),
  );
  const isUndelayed = requests.some(
    ({ from, answer, startMs, endMs }) =>
      from === "us" && answer?.region === "eu" && endMs - startMs < ROUND_TRIP_MS,
  );
  const figures = {
    guarantees: held.length,
    faults: faults.length,
    requests: requests.length,
    failed: requests.filter(({ failure }) => failure !== undefined).length,
    violations: violations.length + exits.length,
    wrongly_allowed: violations.filter(({ isWronglyAllowed }) => isWronglyAllowed).length,
  };
  return buildRunOutcome(runName, figures, [
    ...violations
      .slice(0, PRINTED_VIOLATIONS)
      .map(({ guarantee, atMs, detail }) => `${guarantee} at ${atMs} ms: ${detail}`),
    ...exits.map(({ program, exit, atMs }) => `${program} ended with ${exit} at ${atMs} ms`),
    ...(isComplete ? names.flatMap((name) => history.unobserved(name)) : []).map(
      (name) => `the run did not exercise ${name}`,
    ),
    ...(isUndelayed ? ["a request from us to eu bypassed the delayed link"] : []),
  ]);
}
