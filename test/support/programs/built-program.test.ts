import { mkdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { ensureProgramBundle } from "./built-program.ts";

/** A fake build script that concatenates the sources, and fails if one contains "bad". */
const BUILD = `
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
const src = new URL("../src/", import.meta.url);
const text = readdirSync(src).map((name) => readFileSync(new URL(name, src), "utf8")).join("+");
if (text.includes("bad")) throw new Error("cannot parse");
mkdirSync(process.argv[2] + "/apps/cli", { recursive: true });
writeFileSync(process.argv[2] + "/apps/cli/main.js", text);
`;

function checkout() {
  const root = scratchFolder();
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
    // Give all files the same modification time, as some tools do when they restore files.
    utimesSync(join(root, path), 1, 1);
  };
  for (const path of ["package.json", "package-lock.json"]) write(path, "{}");
  write("scripts/program.mjs", "");
  write("scripts/build-program.mjs", BUILD);
  write("src/a.ts", "one");
  return { root, write, built: () => readFileSync(ensureProgramBundle(root), "utf8") };
}

test("ensureProgramBundle does not rebuild when only a test file changes", () => {
  const { root, write } = checkout();
  const { ino } = statSync(ensureProgramBundle(root));
  write("src/a.test.ts", "test");
  expect(statSync(ensureProgramBundle(root)).ino).toBe(ino);
});

test("ensureProgramBundle rebuilds after a source is changed, added or removed, and keeps the previous build", () => {
  const { root, write, built } = checkout();
  const first = ensureProgramBundle(root);
  write("src/a.ts", "two");
  expect(built()).toBe("two");
  write("src/b.ts", "more");
  expect(built()).toBe("two+more");
  rmSync(join(root, "src/a.ts"));
  expect(built()).toBe("more");
  expect(readFileSync(first, "utf8")).toBe("one");
});

test("ensureProgramBundle throws if the build fails, instead of returning the previous build", () => {
  const { write, built } = checkout();
  built();
  write("src/a.ts", "bad");
  expect(built).toThrow("cannot parse");
});
