import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";

const { scripts } = JSON.parse(readFileSync(repositoryFile("package.json"), "utf8"));

/** A step that ends only after `other` has started. */
function overlapping(name: string, other: string): string {
  return `
    import { appendFileSync, readFileSync } from "node:fs";
    function step() {
      appendFileSync("steps", "${name}\\n");
      const deadline = Date.now() + 60_000;
      while (!readFileSync("steps", "utf8").includes("${other}")) {
        if (Date.now() > deadline) return appendFileSync("steps", "no overlap\\n");
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
      }
    }`;
}

/** Runs a command in a minimal checkout, whose installers only record that they ran. */
function setUp(
  command: string,
  platform: NodeJS.Platform = process.platform,
  replaced: Record<string, string> = {},
) {
  const cwd = scratchFolder();
  const bin = join(cwd, "node_modules/.bin");
  mkdirSync(bin, { recursive: true });
  symlinkSync(process.execPath, join(bin, "node"));
  for (const name of ["setup.mjs", "node-version.mjs", "program.mjs"])
    cpSync(repositoryFile(`scripts/${name}`), join(cwd, "scripts", name));
  const files = {
    steps: "",
    "package-lock.json": "{}",
    "platform.cjs": `Object.defineProperty(process, "platform", { value: "${platform}" });`,
    "node_modules/.bin/npm": '#!/bin/sh\necho "npm $1" >>steps',
    "scripts/install-programs.mjs": `${overlapping("programs", "tools")} step();`,
    "scripts/test-tools.mjs": `${overlapping("tools", "programs")}
      export const [installTools, missingTools] = [step, () => []];`,
    ...replaced,
  };
  for (const [path, text] of Object.entries(files))
    writeFileSync(join(cwd, path), text, { mode: 0o755 });
  const env = { PATH: bin, NODE_OPTIONS: "--require ./platform.cjs" };
  const { status, stderr } = spawnSync(command, { cwd, env, shell: true, encoding: "utf8" });
  const steps = readFileSync(join(cwd, "steps"), "utf8").split("\n").filter(Boolean).sort();
  return { status, stderr, steps };
}

test.each(["start", "test"])("on Windows, npm %s installs nothing and says to use WSL", (name) => {
  expect(setUp(scripts[`pre${name}`], "win32")).toEqual({
    status: 1,
    stderr: expect.stringContaining("WSL"),
    steps: [],
  });
});

test.each(["start", "test"])(
  "a Node that cannot parse the set-up still gets one sentence from npm %s",
  (name) => {
    const oldNode = {
      "platform.cjs": 'Object.defineProperty(process.versions, "node", { value: "12.22.9" });',
      "scripts/program.mjs": "newer syntax",
    };
    expect(setUp(scripts[`pre${name}`], "linux", oldNode)).toEqual({
      status: 1,
      stderr: expect.stringMatching(/^Weir needs Node .* but this is 12\.22\.9: .*\n$/),
      steps: [],
    });
  },
);

test("with --packages, the set-up installs only the npm packages", () => {
  expect(setUp("node scripts/setup.mjs --packages")).toMatchObject({
    status: 0,
    steps: ["npm ci"],
  });
});

test("the set-up of the full suite installs programs and system packages at the same time", () => {
  expect(setUp(scripts["pretest:full"])).toMatchObject({
    status: 0,
    steps: ["npm ci", "programs", "tools"],
  });
});
