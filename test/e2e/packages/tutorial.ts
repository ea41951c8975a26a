/** `npm run e2e -- tutorial`: runs the commands of docs/start/tutorial.md, each on its machine. */
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { buildRunOutcome, type RunOutcome } from "../harness/scale.ts";
import { type SpawnedProgram, Stage } from "../harness/stage.ts";
import { packagedMachines } from "./machines.ts";

/** A generous timeout that only detects hangs. */
const LIMIT_MS = 150_000;

const NAMES = ["a", "b", "c"] as const;

/**
 * Matches a tutorial step: `<!-- lose: c -->`, or `<!-- on: b c -->` before a shell block. With `, until: PATTERN`, the
 * block is repeated until its output matches.
 */
const STEP =
  /^<!-- (?:lose: (\w)|on: ([\w ]+)(?:, until: (.+))?) -->\n(?:```sh\n([\s\S]*?)^```$)?/gm;

/** @param install creates a directory that contains `usr/bin/weir` */
export function runTutorial(
  say: (line: string) => void,
  install?: (root: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const machines = packagedMachines(stage, NAMES, install);
    const shells = new Map(
      NAMES.map((name) => [name as string, machines[name].start(name, "bash")]),
    );
    const steps = [
      ...readFileSync(repositoryFile("docs/start/tutorial.md"), "utf8").matchAll(STEP),
    ];
    let token = "";
    for (const [, lost, names = "", until, code = ""] of steps) {
      if (lost !== undefined) machines[lost as (typeof NAMES)[number]].lose();
      for (const name of names.match(/\w/g) ?? []) {
        stage.note(`${name}: ${code.split("\n")[0]}`);
        const type = () =>
          typeInto(shells.get(name) as SpawnedProgram, code.replaceAll("TOKEN", token));
        const output = await (until === undefined ? type() : repeated(type, new RegExp(until)));
        token = /weir-join-\S+/.exec(output)?.[0] ?? token;
      }
    }
    return buildRunOutcome(
      "tutorial",
      { steps: steps.length },
      steps.length > 0 ? [] : ["it has no steps"],
    );
  });
}

function repeated(type: () => Promise<string>, wanted: RegExp): Promise<string> {
  return waitUntil(
    `the output matches ${wanted}`,
    async () => {
      await delay(1_000);
      const output = await type();
      return wanted.test(output) && output;
    },
    { timeoutMs: LIMIT_MS },
  );
}

/** Runs `code` in an open shell. @returns the output. Rejects if any command fails. */
async function typeInto({ child, logPath }: SpawnedProgram, code: string): Promise<string> {
  const mark = crypto.randomUUID();
  child.stdin?.write(
    `echo ${mark}; failed=0; trap 'failed=1' ERR\n{\n${code}} </dev/null\necho "${mark} $failed"\n`,
  );
  const pattern = new RegExp(`${mark}\\n([^]*)${mark} (\\d)`);
  const [, output = "", failed] = await waitUntil(
    code,
    () => pattern.exec(readFileSync(logPath, "utf8")) ?? undefined,
    { timeoutMs: LIMIT_MS },
  );
  if (failed !== "0") throw new Error(`${code}failed:\n${output}`);
  return output;
}
