/** Injects faults into drawn meshes, and judges whether `weir check` names each cause first. */

import { randomStreams } from "../../support/determinism/random-streams.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import { run, type SimulatedMachine, SimulatedNetwork } from "../cluster/network.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { buildEarlierRelease } from "../upgrade/upgrade-release.ts";
import { MACHINE_NAMES } from "./graph.ts";
import { type PlannedTrial, planTrials } from "./schedule.ts";
import { Site } from "./site.ts";
import { runTrial, type TrialResult } from "./trial.ts";

/** The number of meshes that run side by side. A trial mostly waits, and two cores carry this many. */
const LANES = 5;

/** A trial that could not be judged is repeated on another graph. A judged trial never is. */
const ATTEMPTS = 2;

const CAUSE_FIRST_TARGET = 0.9;

/** The oldest release whose command the run can drive. */
const OLDEST_RELEASE = "0.4.0";

interface Trial {
  readonly plan: PlannedTrial;
  readonly outcome: TrialResult["outcome"] | "not judged";
}

export function runIncidents(scale: RunScale, say: (line: string) => void): Promise<RunOutcome> {
  const { seed } = scale.nemesis;
  const waiting = planTrials(seed, scale.only);
  const whyNot = SimulatedNetwork.whyNot();
  if (whyNot !== undefined) throw new Error(whyNot);
  return Stage.run(say, async (stage) => {
    const checkout = scale.upgrade?.checkout;
    const main = checkout
      ? buildEarlierRelease(stage, OLDEST_RELEASE, checkout).main
      : WEIR_BUNDLE_PATH;
    const lanes = Math.min(LANES, waiting.length);
    const { machines } = SimulatedNetwork.create(stage, lanes * MACHINE_NAMES.length);
    // Restores the kernel's default, so that Weir itself must detect dead connections.
    for (const { within } of machines)
      run([...within, "sh", "-c", "echo 15 > /proc/sys/net/ipv4/tcp_retries2"]);
    const trials: Trial[] = [];
    const runLane = async (lane: number): Promise<void> => {
      const own = machines.slice(lane * MACHINE_NAMES.length, (lane + 1) * MACHINE_NAMES.length);

      for (let plan = waiting.shift(); plan; plan = waiting.shift())
        trials.push({ plan, outcome: await attemptTrial(stage, own, main, plan, seed) });
    };
    await Promise.all(Array.from({ length: lanes }, (_, lane) => runLane(lane)));
    return outcomeOf(trials);
  });
}

async function attemptTrial(
  stage: Stage,
  machines: readonly SimulatedMachine[],
  main: string,
  plan: PlannedTrial,
  seed: number,
): Promise<Trial["outcome"]> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    const name = attempt === 1 ? plan.name : `${plan.name}-again`;
    try {
      const site = new Site(stage, name, machines);
      const { outcome, summary } = await runTrial(site, main, plan, randomStreams(seed)(name));
      stage.note(`${name}: ${outcome.toUpperCase()} ${summary}`);
      return outcome;
    } catch (error) {
      stage.note(`${name}: NOT JUDGED ${String(error).replaceAll("\n", " ")}`);
    }
  }
  return "not judged";
}

function outcomeOf(trials: readonly Trial[]): RunOutcome {
  const having = (...outcomes: Trial["outcome"][]): Trial[] =>
    trials.filter(({ outcome }) => outcomes.includes(outcome));
  const incidents = having("cause first", "wrong", "missed").length;
  const share = incidents === 0 ? 0 : having("cause first").length / incidents;
  const figures = {
    incidents,
    cause_first: Math.round(share * 1_000) / 1_000,
    missed: having("missed").length,
    controls: having("quiet", "false alarm").length,
    false_alarms: having("false alarm").length,
  };
  const failed = having("missed", "false alarm", "not judged");
  if (share < CAUSE_FIRST_TARGET) failed.push(...having("wrong"));
  const shortfalls = failed.map(({ plan, outcome }) => `${plan.name}: ${outcome}`);
  return buildRunOutcome("incidents", figures, shortfalls);
}
