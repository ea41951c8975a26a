import { availableParallelism } from "node:os";
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { LongestFirstSequencer } from "./test/support/harness/longest-first.ts";
import { SuiteReporter } from "./test/support/harness/suite-reporter.ts";
import {
  type ProjectName,
  VITEST_PROJECTS,
  WORKERS,
} from "./test/support/harness/test-projects.ts";

/** Ends what hangs. It says nothing about speed: a machine may be ten times slower than usual. */
const testTimeout = 180_000;

const patient = {
  testTimeout,
  hookTimeout: testTimeout,
  setupFiles: ["test/support/harness/around-tests.ts"],
};

// Cache compiled code. Compilation takes a fifth of the startup time of `weir`, and most of a TypeScript program's.
process.env["NODE_COMPILE_CACHE"] ??= join(import.meta.dirname, "node_modules/.cache/compiled");

/** Node's own loader takes less than half of the CPU time of vitest's. Only vitest's applies `resolve` and mocks modules. */
const loader = {
  experimental: { viteModuleRunner: false, nodeLoader: false },
  execArgv: ["--import", new URL("test/support/harness/replace-modules.ts", import.meta.url).href],
};

/** Files share their worker's modules: loading them anew for each file took half of the time. */
const shared = { ...patient, ...loader, isolate: false };

const cores = availableParallelism();

const waiting = {
  maxWorkers: WORKERS.waiting(cores, process.env["WEIR_TEST_SUITE"] === "quick"),
  sequence: { groupOrder: 1 },
};

/** Weir reacts to an overloaded machine, so a test that generates load would change the results of its neighbours. */
const alone = { maxWorkers: 1, sequence: { groupOrder: 2 } };

const runs = { maxWorkers: WORKERS.runs(cores), sequence: { groupOrder: 3 } };

/** At the lowest priority, a test may have to wait until all other tests have ended. */
const computing = { ...shared, testTimeout: 7_200_000, hookTimeout: 7_200_000 };

const long = { testTimeout: 3 * testTimeout, hookTimeout: 3 * testTimeout };

const resolve = {
  alias: [
    {
      find: /^.*\/process\/release-memory\.ts$/,
      replacement: join(import.meta.dirname, "test/support/harness/keep-memory.ts"),
    },
  ],
};

function project(name: ProjectName, ...options: object[]): { name: string } {
  return Object.assign({ name }, VITEST_PROJECTS[name], ...options);
}

/** One project for each layer of tests; test/support/harness/test-projects.ts says which files each has. */
export default defineConfig({
  test: {
    reporters: ["default", new SuiteReporter()],
    sequence: { sequencer: LongestFirstSequencer },
    maxWorkers: WORKERS.computing(cores),
    projects: [
      { resolve, test: project("unit", shared) },
      { test: project("simulation", computing) },
      { test: project("long-simulation", computing) },
      { test: project("release-simulation", computing) },
      { resolve, test: project("main-features", shared, waiting) },
      { resolve, test: project("full", shared, waiting, long) },
      { resolve, test: project("isolated", patient, waiting) },
      { resolve, test: project("integration", shared, waiting) },
      { resolve, test: project("release", shared, waiting, long) },
      { resolve, test: project("builds", computing) },
      { resolve, test: project("alone", shared, alone, long) },
      { resolve, test: project("release-alone", shared, alone, long) },
      { resolve, test: project("runs", shared, runs) },
    ],
    coverage: {
      provider: "v8",
      reporter: ["text-summary"],
      reportsDirectory: "node_modules/.cache/coverage",
      include: ["src/**/core/**"],
      exclude: ["src/gen/**", "**/*.test.ts"],
      thresholds: { lines: 95, functions: 95, branches: 90 },
    },
  },
});
