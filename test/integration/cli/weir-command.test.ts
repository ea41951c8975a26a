import { cpSync, mkdirSync, realpathSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { runProgramIn } from "../../support/programs/npm.ts";

/** Tests which program `npx weir` runs, using a minimal checkout whose program prints "sources" or "built". */
const SOURCE = "src/apps/cli/main.ts";
const BUILT = "dist/apps/cli/main.js";

let checkout: string;

beforeEach(() => {
  checkout = scratchFolder();
  for (const name of ["weir.mjs", "node-version.mjs", "program.mjs"]) {
    cpSync(repositoryFile(`scripts/${name}`), join(checkout, "scripts", name));
  }
  write("node_modules/.package-lock.json", "{}");
  write("node_modules/rolldown/package.json", "{}");
  write("package.json", '{ "type": "module" }');
  write("package-lock.json", "{}");
  write(SOURCE, 'const from: string = "sources";\nconsole.log(from);');
});

function write(path: string, text: string): void {
  mkdirSync(dirname(join(checkout, path)), { recursive: true });
  writeFileSync(join(checkout, path), text);
}

function build(): void {
  write(BUILT, 'console.log("built");');
  setModifiedTime(BUILT, 60);
}

/** Sets the file's modification time to `inSeconds` from now. */
function setModifiedTime(path: string, inSeconds: number): void {
  const at = Date.now() / 1_000 + inSeconds;
  utimesSync(join(checkout, path), at, at);
}

async function run(): Promise<string> {
  return (await runProgramIn(checkout, process.execPath, ["scripts/weir.mjs"])).trim();
}

test("npx weir runs the sources if there is no build", async () => {
  expect(await run()).toBe("sources");
});

test("npx weir runs the built files if they are newer than the sources", async () => {
  build();
  expect(await run()).toBe("built");
});

test.each([
  { change: "a source was saved since", path: SOURCE },
  { change: "a source left since", path: "src/apps/cli" },
  { change: "packages changed since", path: "package-lock.json" },
])("npx weir runs the sources instead of the build if $change", async ({ path }) => {
  build();
  setModifiedTime(path, 120);
  expect(await run()).toBe("sources");
});

test("npx weir runs an outdated build if the packages that the sources need are not installed", async () => {
  build();
  setModifiedTime(SOURCE, 120);
  rmSync(join(checkout, "node_modules/rolldown"), { recursive: true });
  expect(await run()).toBe("built");
});

test("npx weir sets up a checkout that has no packages", async () => {
  rmSync(join(checkout, "node_modules"), { recursive: true });
  write(
    "scripts/setup.mjs",
    'import { mkdirSync } from "node:fs";\nmkdirSync("node_modules/rolldown", { recursive: true });',
  );
  expect(await run()).toBe("sources");
});

test.each([
  ["24.24.0", 1],
  ["26.14.9", 1],
  ["26.15.0", 0],
  ["27.0.0", 0],
])("with Node %s, npx weir exits with %i", async (version, code) => {
  write("node.mjs", `Object.defineProperty(process.versions, "node", { value: "${version}" });`);
  const weir = new RunningProcess(process.execPath, ["--import=./node.mjs", "scripts/weir.mjs"], {
    cwd: checkout,
  });
  expect(await weir.exited).toBe(code);
  expect(weir.stderr.includes(`needs Node 26.15 or newer, but this is ${version}`)).toBe(
    code === 1,
  );
});

test.each([
  { system: "has libatomic", status: 0, given: "/app", expected: "/app" },
  { system: "lacks libatomic", status: 127, given: "/app", expected: "/app:HOME/lib" },
  { system: "lacks libatomic", status: 127, given: "", expected: "HOME/lib" },
])(
  "if the system $system, the tarball's command turns the library path $given into $expected",
  async ({ status, given, expected }) => {
    const home = realpathSync(checkout);
    cpSync(repositoryFile("packaging/linux/weir"), join(home, "bin/weir"));
    for (const folder of ["lib", "libexec"]) mkdirSync(join(home, folder));
    const node = `#!/bin/sh\n[ "$1" = --version ] && exit ${status}\nprintf %s "$LD_LIBRARY_PATH"`;
    writeFileSync(join(home, "libexec/node"), node, { mode: 0o755 });
    const path = await runProgramIn(home, "sh", ["bin/weir"], { LD_LIBRARY_PATH: given });
    expect(path).toBe(expected.replace("HOME", home));
  },
);
