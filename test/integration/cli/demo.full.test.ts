import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";

/** Runs the demo with short scenes, in its own process because its log goes to stderr. */
const DEMO = `
  const { runDemo } = await import("${pathToFileURL(repositoryFile("src/apps/demo/main.ts"))}");
  const demo = await runDemo("1.0.0", console.log, 500);
  const failed = await demo.ended;
  await demo.stop();
  process.exit(failed === 0 ? 0 : 1);`;

test("the demo loses no request during a crash and a deploy, and warns only of the crashed process", async () => {
  const script = join(scratchFolder(), "demo.mjs");
  writeFileSync(script, DEMO);
  const demo = new RunningProcess(process.execPath, [script], { env: { WEIR_LOG_LEVEL: "warn" } });
  expect(await demo.exited, demo.stderr).toBe(0);
  expect(demo.stdout).toMatch(/In all, \d+ requests, and none failed/);
  expect(demo.stdout).toContain("said SAFE");
  const refusals = demo.stderr.split("\n").filter((line) => line.includes("connection refused"));
  expect(refusals.filter((line) => !line.includes("prices-3"))).toEqual([]);
});
