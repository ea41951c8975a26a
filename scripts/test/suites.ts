/** The three suites: the vitest runs of which each consists, and the time that it may take. */
import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import {
  type ProjectName,
  VITEST_PROJECTS,
  WORKERS,
} from "../../test/support/harness/test-projects.ts";

export type SuiteName = "quick" | "full" | "release";

export interface Step {
  readonly title: string;
  readonly projects: readonly ProjectName[];
  /** How many files run at once on two cores. */
  readonly workers: number;
  /** Selects the files whose source matches. */
  readonly source?: RegExp;
  /** Selects the tests whose titles match. */
  readonly titles?: RegExp;
  /** Whether the step runs beside the later steps, at the lowest priority. Such steps run one after another. */
  readonly isBackground?: true;
  readonly isCovered?: true;
}

export interface Suite {
  readonly command: string;
  /** The limit for the recorded durations. It leaves room for machines that are slower than the one that recorded them. */
  readonly budgetSeconds: number;
  /** The steps run one after another, because computing tests would starve the servers of the other tests. */
  readonly steps: readonly Step[];
}

const ROOT = join(import.meta.dirname, "../..");

const COMPUTING = WORKERS.computing(2);
const WAITING = WORKERS.waiting(2, false);

/** Ends the title of a test of `test:full` in a file of `npm test`. */
const MARK = /\[full\]/;

const UNMARKED = { titles: new RegExp(`^(?!.*${MARK.source})`) };

/** Loading every other file to find no test in it would take a minute. */
const MARKED = { titles: MARK, source: MARK };

/** The release suite gives these tests of the other suites a fresh seed. */
const SEEDED = { source: /\bPROPERTY_SEED\b/ };

/** Simulations use virtual time, so waiting for the CPU cannot change their results. */
const BACKGROUND = { workers: COMPUTING, isBackground: true } as const;

const MAIN_FEATURES: Step = {
  title: "The main features, with real servers",
  projects: ["main-features"],
  workers: WORKERS.waiting(2, true),
  ...UNMARKED,
};

export const SUITES: Readonly<Record<SuiteName, Suite>> = {
  quick: {
    command: "npm test",
    budgetSeconds: 120,
    steps: [
      {
        title: "Unit, contract and simulation tests",
        projects: ["unit", "simulation"],
        workers: COMPUTING,
        ...UNMARKED,
      },
      MAIN_FEATURES,
    ],
  },
  full: {
    command: "npm run test:full",
    budgetSeconds: 25 * 60,
    steps: [
      { title: "Simulations marked [full]", projects: ["simulation"], ...MARKED, ...BACKGROUND },
      { title: "Long simulations", projects: ["long-simulation"], ...BACKGROUND },
      {
        title: "Tests marked [full]",
        projects: ["unit", "main-features"],
        workers: WAITING,
        ...MARKED,
      },
      { title: "Slow tests", projects: ["full", "isolated", "integration"], workers: WAITING },
      // The slow tests use both cores of a small machine, and would starve the servers that these tests start.
      { title: "Builds and linters", projects: ["builds"], ...BACKGROUND },
      { title: "Tests that run alone", projects: ["alone"], workers: 1 },
    ],
  },
  release: {
    command: "npm run test:release",
    budgetSeconds: 200 * 60,
    steps: [
      { title: "Long simulations", projects: ["release-simulation"], ...BACKGROUND },
      {
        title: "Seeded simulations",
        projects: ["simulation", "long-simulation"],
        ...SEEDED,
        ...BACKGROUND,
      },
      { title: "Long runs with outside software", projects: ["runs"], workers: WORKERS.runs(2) },
      { title: "Property tests", projects: ["unit", "integration"], workers: WAITING, ...SEEDED },
      { title: "Slow tests", projects: ["release"], workers: WAITING },
      { title: "Tests that run alone", projects: ["release-alone"], workers: 1 },
    ],
  },
};

/** The steps of `npm test -- --coverage`. Under coverage, simulations would take many times as long. */
export const COVERED_STEPS: readonly Step[] = [
  {
    title: "Unit and contract tests, with coverage",
    projects: ["unit"],
    workers: COMPUTING,
    isCovered: true,
    ...UNMARKED,
  },
  { title: "Simulation tests", projects: ["simulation"], workers: COMPUTING, ...UNMARKED },
  MAIN_FEATURES,
];

/** @returns paths relative to the repository */
export function filesOf({ projects, source }: Step): string[] {
  return projects
    .map((name) => VITEST_PROJECTS[name])
    .flatMap(({ include, exclude }) => globSync(include, { cwd: ROOT, exclude }))
    .filter((file) => source?.test(readFileSync(join(ROOT, file), "utf8")) ?? true);
}

/** @param files the only files to run. Default: all files of the step. */
export function argumentsOf(step: Step, files?: readonly string[]): string[] {
  return [
    ...step.projects.map((name) => `--project=${name}`),
    ...(step.titles ? ["--hideSkippedTests", `--testNamePattern=${step.titles.source}`] : []),
    ...(step.isCovered ? ["--coverage"] : []),
    ...(files ?? (step.source ? filesOf(step) : [])),
  ];
}

/** The group of `test:release` that runs a file. Each file in `test/release` is a group of its own. */
export function groupOf(file: string): string {
  if (file.startsWith("test/release/")) return basename(file).replace(/\..*/, "");
  return file.startsWith("test/simulation/") ? "simulations" : "slow";
}
