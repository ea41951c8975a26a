import { cp, mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeEach, expect, test } from "vitest";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { runCommand } from "../../support/programs/run-command.ts";

/** A rule that never matches would go unnoticed, so each case adds one violating file to a small sample tree. */
const root = fileURLToPath(new URL("../../..", import.meta.url));
const cruiser = join(root, "node_modules/dependency-cruiser/bin/dependency-cruiser.mjs");

const EMPTY = "export const value = 1;\n";

/** A tree without violations, whose files the violating files import. */
const VALID_TREE: Record<string, string> = {
  "src/shared/core/name.ts": EMPTY,
  "src/shared/timing/pause.ts": EMPTY,
  "src/registry/core/lease.ts": 'export { value } from "../../shared/core/name.ts";\n',
  "src/proxy/path.ts": 'export { value } from "../registry/core/lease.ts";\n',
  "src/proxy/path.test.ts": EMPTY,
  "src/unlisted/file.ts": EMPTY,
  "src/apps/agent/main.ts": EMPTY,
  "src/apps/agent/gateway/listeners.ts": EMPTY,
  "src/apps/control-plane/features.ts": EMPTY,
  "src/apps/control-plane/admin/pages.ts": EMPTY,
  "src/apps/control-plane/taps/tap.ts": EMPTY,
  "src/apps/cli/verb.ts": 'export const verb = (): unknown => import("../agent/main.ts");\n',
  "src/dashboard/view.ts":
    'import type { value } from "../proxy/path.ts";\nexport type Value = typeof value;\n',
};

let directory: string;

beforeEach(async () => {
  directory = scratchFolder();
  await cp(join(root, "tsconfig.json"), join(directory, "tsconfig.json"));
  await plant(VALID_TREE);
});

async function plant(files: Record<string, string>): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(directory, path)), { recursive: true });
    await writeFile(join(directory, path), text);
  }
}

async function brokenRules(): Promise<string[]> {
  const config = join(root, ".dependency-cruiser.mjs");
  const args = [cruiser, "--config", config, "--output-type", "json", "src"];
  const stdout = await runCommand(process.execPath, args, { cwd: directory });
  const { summary } = JSON.parse(stdout) as {
    summary: { totalCruised: number; violations: { rule: { name: string } }[] };
  };
  expect(summary.totalCruised).toBeGreaterThanOrEqual(Object.keys(VALID_TREE).length);
  return [...new Set(summary.violations.map(({ rule }) => rule.name))];
}

test("a source tree that follows the import rules has no violations", async () => {
  expect(await brokenRules()).toEqual([]);
});

test.each([
  ["subject-order", "registry/bad.ts", "../proxy/path.ts"],
  ["subject-order", "shared/core/bad.ts", "../../registry/core/lease.ts"],
  ["subject-order", "apps/cli/bad.ts", "../../dashboard/view.ts"],
  ["listed-subjects", "proxy/bad.ts", "../unlisted/file.ts"],
  ["core-stays-pure", "registry/core/bad.ts", "node:fs"],
  ["core-stays-pure", "apps/agent/core/bad.ts", "../../../shared/timing/pause.ts"],
  ["control-plane-order", "apps/control-plane/resources/bad.ts", "../admin/pages.ts"],
  ["control-plane-order", "apps/control-plane/admin/bad.ts", "../taps/tap.ts"],
  ["features-do-not-import-wiring", "apps/control-plane/taps/bad.ts", "../features.ts"],
  ["agent-runtime-knows-no-role", "apps/agent/runtime/bad.ts", "../gateway/listeners.ts"],
  ["apps-are-siblings", "apps/agent/bad.ts", "../cli/verb.ts"],
  ["programs-start-lazily", "apps/cli/bad.ts", "../agent/main.ts"],
  ["dashboard-runs-in-browsers", "dashboard/bad.ts", "../proxy/path.ts"],
  ["src-does-not-import-test", "proxy/bad.ts", "./path.test.ts"],
  ["resolvable", "proxy/bad.ts", "./missing.ts"],
])("the import rule %s forbids %s to import %s", async (rule, file, imports) => {
  await plant({
    [`src/${file}`]: `import * as bad from "${imports}";\nexport const used = bad;\n`,
  });
  expect(await brokenRules()).toContain(rule);
});

// JavaScript parsers do not see these imports, so the test fails if dependency-cruiser cannot use the compiler.
test.each([
  'import type { value } from "../proxy/path.ts";\nexport type Value = typeof value;\n',
  'export type Value = typeof import("../proxy/path.ts");\n',
])("the import rules apply to the type import %j", async (text) => {
  await plant({ "src/registry/bad.ts": text });
  expect(await brokenRules()).toContain("subject-order");
});
