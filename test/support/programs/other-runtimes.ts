/** Runs test files with the older versions of Node and undici that `package.json` allows in applications. */
import { execFile } from "node:child_process";
import { existsSync, globSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect } from "vitest";
import versions from "../../../packaging/versions.json" with { type: "json" };
import { Results } from "../../../scripts/test/results.ts";
import { runVitest } from "../../../scripts/test/run-vitest.ts";

const run = promisify(execFile);
const ROOT = join(import.meta.dirname, "../../..");
const { engines, dependencies } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
const lowest = (range: string) =>
  [...(range.match(/[\d.]+/)?.[0].split(".") ?? []), 0, 0].slice(0, 3).join(".");

interface Runtime {
  readonly age: string;
  readonly node: string;
  readonly undici: string;
}

/** The rest of the suite runs the newest versions. These are pinned, so that an upstream release cannot break the build. */
export const RUNTIMES: readonly Runtime[] = [
  { age: "oldest", node: lowest(engines.node), undici: lowest(dependencies.undici) },
  {
    age: "previous",
    node: versions.tarballNode.slice(1),
    undici: dependencies.undici.split(" - ")[1],
  },
];

/** The most direct tests of the code that uses V8 flags, or private interfaces of Node, undici and grpc-js. */
export const ESSENTIAL_TESTS: readonly string[] = [
  "src/proxy/connections/socket-io.test.ts",
  "src/shared/listener/admission.test.ts",
  "src/shared/process/private-interfaces.test.ts",
  "test/integration/cli/node-versions.test.ts",
  "test/integration/library/grpc-mesh-calls.test.ts",
  "test/integration/library/library-bodies.test.ts",
  "test/integration/library/library-http2.test.ts",
];

/** The other tests of that code. */
export const REMAINING_TESTS: readonly string[] = globSync(
  [
    "{src/apps/library,src/proxy/connections,test/integration/library}/**/*.test.ts",
    "test/integration/proxy/heap-limits.test.ts",
  ],
  { cwd: ROOT },
).filter((path) => !ESSENTIAL_TESTS.includes(path) && !/\/(all-)?runtimes\./.test(path));

/** Installs the given Node and undici versions into a temporary folder that later runs reuse. */
async function installRuntime({
  node,
  undici,
}: Runtime): Promise<{ node: string; undici: string }> {
  const folder = join(tmpdir(), `weir-node-${node}-undici-${undici}`);
  const name = `node-${process.platform === "darwin" ? "bin-darwin" : "linux"}-${process.arch}`;
  // npm writes the lock file last, so it marks a complete installation.
  if (!existsSync(join(folder, "package-lock.json"))) {
    const packages = [`${name}@${node}`, `undici@${undici}`];
    await run("npm", ["install", "--prefix", folder, "--no-audit", "--no-fund", ...packages]);
  }
  const modules = join(folder, "node_modules");
  return { node: join(modules, name, "bin", "node"), undici: join(modules, "undici") };
}

/** Returns a module that redirects imports of undici to `folder`. An alias would need vitest's much slower loader. */
function undiciRedirection(folder: string): string {
  const source = `import { registerHooks } from "node:module";
    const redirected = (name) => name.replace(/^undici$/, "undici/index.js").replace(/^undici(?=\\/)/, "${pathToFileURL(folder)}");
    registerHooks({ resolve: (name, context, next) => next(redirected(name), context) });`;
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

/** Expects that every one of the files runs with the runtime, and that no test fails or is skipped. */
export async function expectTestsPass(runtime: Runtime, files: readonly string[]): Promise<void> {
  const { node, undici } = await installRuntime(runtime);
  const { PATH, HOME, TMPDIR } = process.env;
  const env = {
    PATH: dirname(node) + delimiter + PATH,
    HOME,
    TMPDIR,
    NODE_OPTIONS: `--import=${undiciRedirection(undici)}`,
    // This test already occupies one of the suite's workers, and each extra worker would load all modules again.
    VITEST_MAX_WORKERS: "1",
  };
  const results = new Results();
  await runVitest(files, { node, env, onEvent: (event) => results.add(event) });
  expect(results.summary({ isVerbose: false }).text).toMatch(
    /^\n[1-9]\d+ passed, 0 failed, 0 skipped\n$/,
  );
  expect([...results.durations.keys()].sort()).toEqual(files.toSorted());
}
