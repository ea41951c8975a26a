import { appendFileSync } from "node:fs";
import type { Reporter, SerializedError, TestModule, Vitest } from "vitest/node";

/**
 * Prints `N passed, N failed, N skipped` as the last line. A file that fails without a failed test, because
 * it cannot be loaded or its set-up fails, counts as one failure, and so does an error outside of any test.
 * Tests that `--testNamePattern` leaves out do not count.
 */
export class PlainLineReporter implements Reporter {
  #chosen: RegExp | undefined;

  onInit({ config }: Vitest): void {
    this.#chosen = config.testNamePattern;
  }

  /** scripts/test.mjs names the failures and the slowest files of all its runs. */
  onTestModuleEnd(module: TestModule): void {
    const path = process.env["WEIR_TEST_DURATIONS"];
    if (path) appendFileSync(path, `${module.diagnostic().duration} ${module.relativeModuleId}\n`);
    const failed = [...module.children.allTests("failed")];
    for (const test of failed)
      noteFailure(`${module.relativeModuleId} > ${test.fullName}`, test.result().errors?.[0]);
    if (module.state() === "failed" && failed.length === 0)
      noteFailure(module.relativeModuleId, module.errors()[0]);
  }

  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    for (const error of unhandled) noteFailure("outside of any test", error);
    const count = { passed: 0, failed: unhandled.length, skipped: 0, pending: 0 };
    for (const module of modules) {
      const failedBefore = count.failed;
      for (const test of module.children.allTests()) {
        const { state } = test.result();
        if (state === "skipped" && this.#chosen?.test(test.fullName) === false) continue;
        count[state]++;
        if (state === "skipped") noteSkipped(`${module.relativeModuleId} > ${test.fullName}`);
      }
      if (module.state() === "failed" && count.failed === failedBefore) count.failed++;
    }
    const skipped = count.skipped + count.pending;
    process.stdout.write(`${count.passed} passed, ${count.failed} failed, ${skipped} skipped\n`);
  }
}

function noteSkipped(name: string): void {
  const path = process.env["WEIR_TEST_SKIPPED"];
  if (path) appendFileSync(path, `${name}\n`);
}

function noteFailure(name: string, error: SerializedError | undefined): void {
  const path = process.env["WEIR_TEST_FAILURES"];
  const cause = (error?.message ?? "").replaceAll(/\s+/g, " ").slice(0, 300);
  if (path) appendFileSync(path, `${name}\n    ${cause}\n`);
}
