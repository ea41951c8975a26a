import { chmodSync, chownSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { replaceFile } from "./atomic-file.ts";
import { lockFolder } from "./folder-lock.ts";
import { makeFolder } from "./make-folder.ts";

test.skipIf(process.getuid?.() !== 0).each([
  { kind: "a user's", mode: 0o700, owner: 65_534 },
  { kind: "a shared", mode: 0o1777, owner: 0 },
])("files that root creates in $kind directory belong to uid $owner", async ({ mode, owner }) => {
  const folder = scratchFolder();
  chownSync(folder, 65_534, 65_534);
  chmodSync(folder, mode);
  makeFolder(join(folder, "a/b"));
  await replaceFile(join(folder, "a/b/file"), (file) => file.writeFile("x"));
  lockFolder(folder);
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  expect(names.map((name) => statSync(join(folder, name)).uid)).toEqual(Array(4).fill(owner));
});
