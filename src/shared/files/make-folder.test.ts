import { execFileSync } from "node:child_process";
import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { makeFolder } from "./make-folder.ts";

test("makeFolder creates parents, accepts an existing folder, and rejects a file", () => {
  const path = join(scratchFolder(), "a", "b");
  makeFolder(path);
  makeFolder(path);
  expect(statSync(path).mode & 0o777).toBe(0o700);
  writeFileSync(join(path, "file"), "");
  expect(() => makeFolder(join(path, "file"))).toThrow("EEXIST");
});

test("makeFolder throws instead of hanging if the working directory was removed", () => {
  const script = `import { rmdirSync } from "node:fs";
    const { makeFolder } = await import(${JSON.stringify(import.meta.resolve("./make-folder.ts"))});
    rmdirSync(process.cwd());
    try { makeFolder(".weir/agent"); } catch (error) { console.log(error.code); }`;
  const options = { cwd: scratchFolder(), encoding: "utf8", timeout: 60_000 } as const;
  expect(execFileSync(process.execPath, ["--input-type=module", "-e", script], options)).toBe(
    "ENOENT\n",
  );
});
