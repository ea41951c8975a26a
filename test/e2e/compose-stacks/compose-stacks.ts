/** Takes six Compose stacks through the same operations with and without Weir. See README.md. */

import { errorMessage } from "../../../src/shared/core/mesh-error.ts";
import { Fixture } from "../../support/harness/fixture.ts";
import { buildRunOutcome, type RunOutcome } from "../harness/scale.ts";
import { findBypasses, findMisrouted, findRegressions, formatComparison } from "./comparison.ts";
import { Engine } from "./engine.ts";
import { provideImages } from "./images.ts";
import { OPERATIONS } from "./operations.ts";
import type { Stack } from "./project.ts";
import { runScript } from "./shell.ts";
import { Trial } from "./trial.ts";
import { WeirHost } from "./weir-host.ts";

const MAX_LINES_BY_HAND = 3;
const MODES = ["plain", "weir"];
const PAIRS: Readonly<Record<string, readonly Stack[]>> = {
  names: [
    { name: "django", publishedPort: 8001, web: "web" },
    { name: "netbox", publishedPort: 8002, web: "web" },
  ],
  networks: [
    { name: "voting", publishedPort: 8003, web: "vote", overrideFlags: "--mesh-only" },
    { name: "mastodon", publishedPort: 8004, web: "web" },
  ],
  addresses: [
    { name: "nextjs", publishedPort: 8005, web: "web" },
    { name: "traefik", publishedPort: 8006, web: "web", hasTraefik: true },
  ],
};

type Say = (line: string) => void;
type Selection = Readonly<Record<"pairs" | "modes" | "operations", readonly string[]>>;

interface Verdict {
  readonly worse: number;
  readonly misrouted: number;
  readonly linesByHand: number;
  readonly shortfalls: readonly string[];
}

export async function runComposeStacks(only: string | undefined, say: Say): Promise<RunOutcome> {
  const selection = select(only?.split(",") ?? []);
  const programs = process.env["STACKS_COMPOSE"];
  if (!programs)
    throw new Error(
      "set STACKS_COMPOSE to the paths of the Compose programs to test, separated by commas",
    );
  if (process.getuid?.() !== 0)
    throw new Error("this run starts a Docker engine, so it needs root");
  const needsTraefik = selection.pairs.some((pair) => PAIRS[pair]?.some((one) => one.hasTraefik));
  const traefik = needsTraefik ? await findTraefik() : undefined;
  const verdicts: Verdict[] = [];
  const run = async (): Promise<void> => {
    const engine = new Engine();
    await engine.boot();
    say("building and loading the images");
    await provideImages(engine, selection.modes.includes("weir"), traefik);
    for (const program of programs.split(",")) {
      const version = await engine.useCompose(program);
      for (const pair of selection.pairs)
        verdicts.push(
          await comparePair(
            engine,
            `Compose ${version}, ${pair}`,
            PAIRS[pair] ?? [],
            selection,
            say,
          ),
        );
    }
  };
  const fixture = new Fixture();
  try {
    await fixture.enter(run);
  } finally {
    await fixture.enter(() => fixture.close());
  }
  return buildRunOutcome(
    "compose-stacks",
    {
      stacks: selection.pairs.flatMap((pair) => PAIRS[pair]).length,
      operations: selection.operations.length,
      ...(selection.modes.length === MODES.length && {
        worse_than_plain: verdicts.reduce((sum, one) => sum + one.worse, 0),
      }),
      misrouted: verdicts.reduce((sum, one) => sum + one.misrouted, 0),
      lines_by_hand: Math.max(...verdicts.map((one) => one.linesByHand)),
    },
    verdicts.flatMap((one) => one.shortfalls),
  );
}

function findTraefik(): Promise<string> {
  return runScript("command -v traefik").catch(() => {
    throw new Error("the pair addresses needs a statically linked traefik on PATH");
  });
}

function select(words: readonly string[]): Selection {
  const known = [...Object.keys(PAIRS), ...MODES, ...Object.keys(OPERATIONS)];
  const unknown = words.find((word) => !known.includes(word));
  if (unknown !== undefined)
    throw new Error(`--only does not know "${unknown}"; choose from ${known.join(", ")}`);
  const among = (all: string[]): string[] =>
    all.some((one) => words.includes(one)) ? all.filter((one) => words.includes(one)) : all;
  return {
    pairs: among(Object.keys(PAIRS)),
    modes: among(MODES),
    operations: [...new Set(["start", ...among(Object.keys(OPERATIONS))])],
  };
}

async function comparePair(
  engine: Engine,
  title: string,
  stacks: readonly Stack[],
  { modes, operations }: Selection,
  say: Say,
): Promise<Verdict> {
  const host = new WeirHost(engine);
  const trials: Record<string, Trial> = {};
  const problems: string[] = [];
  let misrouted = 0;
  for (const mode of modes) {
    say(`${title}, ${mode}`);
    const trial = new Trial(engine, stacks, mode === "weir" ? host : undefined);
    trials[mode] = trial;
    await trial.run(operations, say);
    for (const [from, all] of Map.groupBy(trial.connections ?? [], (one) => one.from))
      say(`  ${from} reaches ${[...new Set(all.map(({ to }) => to))].sort().join(", ")}`);
    if (trial.signalled)
      say(`  got their stop signal at the shutdown: ${trial.signalled.join(", ")}`);
    const wrong = findMisrouted(trial);
    misrouted += wrong.length;
    for (const problem of new Set([...wrong, trial.failure]))
      if (problem) problems.push(`${mode}: ${problem}`);
  }
  const { plain, weir } = trials;
  const worse = plain && weir ? findRegressions(plain, weir) : [];
  problems.push(...worse, ...(weir ? findBypasses(weir) : []));
  const linesByHand = Math.max(0, ...(weir?.projects ?? []).map((one) => one.linesByHand));
  if (linesByHand > MAX_LINES_BY_HAND) problems.push(`a stack needs ${linesByHand} lines by hand`);
  if (weir && (problems.length > 0 || plain === undefined)) {
    for (const { stack, findings } of weir.projects)
      say(`the findings for ${stack.name}: ${JSON.stringify(findings)}`);
    say(`the agent's log:\n${await host.agentLog().catch(errorMessage)}`);
  }
  say(`\n${title}\n${formatComparison(plain, weir)}`);
  return {
    worse: worse.length,
    misrouted,
    linesByHand,
    shortfalls: problems.map((problem) => `${title}: ${problem}`),
  };
}
