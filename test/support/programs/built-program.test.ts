import { mkdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { builtProgram } from "./built-program.ts";

/** A build that joins the sources, and fails on a bad one. */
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
    // Files with the same time, as some tools restore them.
    utimesSync(join(root, path), 1, 1);
  };
  for (const path of ["package.json", "package-lock.json"]) write(path, "{}");
  write("scripts/program.mjs", "");
  write("scripts/build-program.mjs", BUILD);
  write("src/a.ts", "one");
  return { root, write, built: () => readFileSync(builtProgram(root), "utf8") };
}

test("the program is built once, also when a test changes", () => {
  const { root, write } = checkout();
  const { ino } = statSync(builtProgram(root));
  write("src/a.test.ts", "test");
  expect(statSync(builtProgram(root)).ino).toBe(ino);
});

test("a changed, added or removed source is in the next program, and the former one stays for its run", () => {
  const { root, write, built } = checkout();
  const first = builtProgram(root);
  write("src/a.ts", "two");
  expect(built()).toBe("two");
  write("src/b.ts", "more");
  expect(built()).toBe("two+more");
  rmSync(join(root, "src/a.ts"));
  expect(built()).toBe("more");
  expect(readFileSync(first, "utf8")).toBe("one");
});

test("sources that cannot be built are an error, never the former program", () => {
  const { write, built } = checkout();
  built();
  write("src/a.ts", "bad");
  expect(built).toThrow("cannot parse");
});
