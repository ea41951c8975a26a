import { randomStreams } from "../../support/determinism/random-streams.ts";
import { CONTROLS } from "./controls.ts";
import { FAULTS } from "./faults.ts";
import { shuffled } from "./graph.ts";
import type { Scenario } from "./scenario.ts";

/** Every seed has each kind of fault once, and repeats some to reach this number. */
const INCIDENTS = 21;

export interface PlannedTrial {
  /** The kind and its count, such as `packet-loss-1`. With the seed, it determines everything that the trial draws. */
  readonly name: string;
  readonly scenario: Scenario;
  readonly isControl: boolean;
}

/** @param only kinds, or the words `faults` and `controls`, separated by commas. A repeated kind gets another graph. */
export function planTrials(seed: number, only: string | undefined): PlannedTrial[] {
  const [faults, controls] = [Object.keys(FAULTS), Object.keys(CONTROLS)];
  const repeated = shuffled(randomStreams(seed)("schedule"), faults).slice(
    0,
    INCIDENTS - faults.length,
  );
  const groups = new Map([
    ["faults", [...faults, ...repeated]],
    ["controls", controls],
  ]);
  const kinds = (only?.split(",") ?? [...groups.keys()]).flatMap(
    (word) => groups.get(word) ?? word,
  );
  const scenarios = new Map(Object.entries({ ...FAULTS, ...CONTROLS }));
  return kinds.map((kind, index) => {
    const scenario = scenarios.get(kind);
    if (scenario === undefined)
      throw new Error(
        `--only: "${kind}" is not one of ${[...groups.keys(), ...scenarios.keys()].join(", ")}`,
      );
    const count = kinds.slice(0, index + 1).filter((one) => one === kind).length;
    return { name: `${kind}-${count}`, scenario, isControl: controls.includes(kind) };
  });
}
