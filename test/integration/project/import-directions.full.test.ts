import { execFile } from "node:child_process";
import { cp, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterEach, beforeEach, expect, test } from "vitest";

/**
 * Checks that each import rule can fire, because a broken rule looks the same as an obeyed rule. Each case adds one
 * violating file to a copy of the layout, and expects the rule to report it.
 */
const root = fileURLToPath(new URL("../../..", import.meta.url));
const cruiser = join(root, "node_modules/dependency-cruiser/bin/dependency-cruiser.mjs");

/** Files that the violating files import. They violate no rule themselves. */
const COMPLIANT_FILES: Record<string, string> = {
  "src/core/model/noun.ts": "export const noun = 1;\n",
  "src/core/replication/entry.ts": "export const entry = 1;\n",
  "src/core/balancing/pick.ts":
    'import { noun } from "../model/noun.ts";\nexport const pick = noun;\n',
  "src/io/wire/wire.ts": 'import { gen } from "../../gen/gen.ts";\nexport const wire = gen;\n',
  "src/io/grpc/server.ts": 'import { wire } from "../wire/wire.ts";\nexport const server = wire;\n',
  "src/io/http/listener.ts": "export const listener = 1;\n",
  "src/api/shape.ts": "export const shape = 1;\n",
  "src/gen/gen.ts": "export const gen = 1;\n",
  "src/ports/clock.ts": 'import type { Duplex } from "node:stream";\nexport type Clock = Duplex;\n',
  "src/data-plane/path.ts":
    'import { pick } from "../core/balancing/pick.ts";\nexport const path = pick;\n',
  "src/apps/agent/main.ts":
    'import { listener } from "../../io/http/listener.ts";\nexport const runAgent = listener;\n',
  "src/apps/agent/start.ts": "export const start = 1;\n",
  "src/apps/agent/io/socket.ts": "export const socket = 1;\n",
  "src/apps/agent/core/plan.ts": "export const plan = 1;\n",
  "src/apps/cli/verb.ts": 'export const verb = (): unknown => import("../agent/main.ts");\n',
};

let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "weir-rules-"));
  await cp(join(root, "tsconfig.json"), join(directory, "tsconfig.json"));
  await plant(COMPLIANT_FILES);
});

afterEach(() => rm(directory, { recursive: true, force: true }));

async function plant(files: Record<string, string>): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(directory, path)), { recursive: true });
    await writeFile(join(directory, path), text);
  }
}

/** Returns the names of the rules that the test tree violates. */
async function brokenRules(): Promise<string[]> {
  const config = join(root, ".dependency-cruiser.mjs");
  const args = [cruiser, "--config", config, "--output-type", "json", "src"];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: directory });
  const { summary } = JSON.parse(stdout) as {
    summary: { totalCruised: number; violations: { rule: { name: string } }[] };
  };
  expect(summary.totalCruised).toBeGreaterThanOrEqual(Object.keys(COMPLIANT_FILES).length);
  return [...new Set(summary.violations.map(({ rule }) => rule.name))];
}

test("a layout that follows the import rules has no violations", async () => {
  expect(await brokenRules()).toEqual([]);
});

test.each([
  { rule: "core-stays-pure", file: "src/core/model/bad.ts", imports: "node:fs" },
  { rule: "core-stays-pure", file: "src/core/model/bad.ts", imports: "../../io/http/listener.ts" },
  { rule: "model-is-the-root", file: "src/core/model/bad.ts", imports: "../balancing/pick.ts" },
  {
    rule: "core-concepts-are-siblings",
    file: "src/core/health/bad.ts",
    imports: "../balancing/pick.ts",
  },
  {
    rule: "discovery-and-replication-are-siblings",
    file: "src/core/discovery/bad.ts",
    imports: "../replication/entry.ts",
  },
  { rule: "ports-hold-types-only", file: "src/ports/bad.ts", imports: "node:net" },
  { rule: "ports-only-name-core-types", file: "src/ports/bad.ts", imports: "../io/wire/wire.ts" },
  {
    rule: "only-main-wires-io",
    file: "src/apps/agent/bad.ts",
    imports: "../../io/http/listener.ts",
  },
  { rule: "apps-are-siblings", file: "src/apps/agent/bad.ts", imports: "../cli/verb.ts" },
  {
    rule: "programs-that-start-programs",
    file: "src/apps/dev/bad.ts",
    imports: "../agent/start.ts",
  },
  { rule: "programs-start-lazily", file: "src/apps/cli/bad.ts", imports: "../agent/main.ts" },
  {
    rule: "io-does-not-know-apps",
    file: "src/io/http/bad.ts",
    imports: "../../apps/agent/start.ts",
  },
  {
    rule: "io-does-not-know-apps",
    file: "src/io/http/bad.ts",
    imports: "../../data-plane/path.ts",
  },
  {
    rule: "data-plane-is-shared",
    file: "src/data-plane/bad.ts",
    imports: "../io/http/listener.ts",
  },
  {
    rule: "data-plane-is-shared",
    file: "src/data-plane/bad.ts",
    imports: "../apps/agent/start.ts",
  },
  { rule: "io-technologies-are-siblings", file: "src/io/http/bad.ts", imports: "../wire/wire.ts" },
  { rule: "io-shares-wire-only", file: "src/io/grpc/bad.ts", imports: "../http/listener.ts" },
  { rule: "core-stays-pure", file: "src/apps/agent/core/bad.ts", imports: "../start.ts" },
  { rule: "only-main-wires-io", file: "src/apps/agent/bad.ts", imports: "./io/socket.ts" },
  { rule: "feature-io-implements-ports", file: "src/apps/agent/io/bad.ts", imports: "../start.ts" },
  { rule: "client-knows-no-consumer", file: "src/client/bad.ts", imports: "../data-plane/path.ts" },
  {
    rule: "shared-layers-know-no-feature",
    file: "src/core/health/bad.ts",
    imports: "../../apps/agent/core/plan.ts",
  },
  { rule: "api-is-derived-from-messages", file: "src/api/bad.ts", imports: "../io/grpc/server.ts" },
  { rule: "only-io-runs-the-api", file: "src/apps/cli/bad.ts", imports: "../../api/shape.ts" },
  {
    rule: "timing-knows-the-clock-only",
    file: "src/timing/bad.ts",
    imports: "../core/model/noun.ts",
  },
  { rule: "diagnosis-only-judges", file: "src/diagnosis/bad.ts", imports: "../io/grpc/server.ts" },
  { rule: "gen-only-through-wire", file: "src/io/http/bad.ts", imports: "../../gen/gen.ts" },
])("$rule: $file may not import $imports", async ({ rule, file, imports }) => {
  await plant({ [file]: `import * as bad from "${imports}";\nexport const used = bad;\n` });
  expect(await brokenRules()).toContain(rule);
});
