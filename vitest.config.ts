import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { PlainLineReporter } from "./test/support/plain-line-reporter.ts";

/** Ends what hangs. It says nothing about speed: a machine may be ten times slower than usual. */
const testTimeout = 60_000;
const hookTimeout = testTimeout;

/**
 * One project per layer of tests. Those that need no process share their workers' modules: loading them anew for
 * each file took half of the time. Every one names its files: without that, vitest would also run
 * tests that were compiled into dist/.
 */
export default defineConfig({
  test: {
    reporters: ["default", new PlainLineReporter()],
    // The default leaves one core to the runner, which is half of a small machine.
    maxWorkers: Math.max(2, availableParallelism() - 1),
    projects: [
      {
        test: {
          name: "unit",
          include: ["src/**/*.test.ts", "test/{support,fuzz}/**/*.test.ts"],
          isolate: false,
          testTimeout,
          hookTimeout,
        },
      },
      {
        test: {
          name: "contract",
          include: ["test/contract/**/*.test.ts"],
          isolate: false,
          testTimeout,
          hookTimeout,
        },
      },
      {
        test: {
          name: "simulation",
          include: ["test/simulation/**/*.test.ts"],
          testTimeout: 2 * testTimeout,
        },
      },
      {
        test: {
          name: "integration",
          include: ["test/integration/**/*.test.ts"],
          testTimeout,
          hookTimeout,
          // Each file runs real servers: more at once only makes them wait for a core.
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          name: "e2e",
          include: ["test/e2e/**/*.test.ts"],
          testTimeout: 2 * testTimeout,
          hookTimeout,
          // At their small scale these mostly wait for leases and drains.
          maxWorkers: 2,
          sequence: { groupOrder: 2 },
        },
      },
    ],
    coverage: {
      provider: "v8",
      reporter: ["text-summary"],
      reportsDirectory: "node_modules/.cache/coverage",
      include: ["src/core/**"],
      exclude: ["**/*.test.ts"],
      thresholds: { lines: 95, functions: 95, branches: 90 },
    },
  },
});
