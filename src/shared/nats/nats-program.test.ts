import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { findNatsProgram } from "./nats-program.ts";

function aProgram(output: string): { folder: string; path: string } {
  const folder = scratchFolder();
  const path = join(folder, "nats-server");
  writeFileSync(path, `#!/bin/sh\necho '${output}'\n`, { mode: 0o755 });
  return { folder, path };
}

test("a nats-server on PATH is found", async () => {
  const { folder, path } = aProgram("nats-server: v2.10.27");
  expect(await findNatsProgram(undefined, `/nowhere:${folder}`)).toBe(path);
});

test.each([
  ["nats-server: v2.9.10", /2\.10 or newer, but .* is 2\.9\.10;/],
  ["hello", /is another program;/],
])("a NATS program whose version output is %s is rejected", async (output, message) => {
  await expect(findNatsProgram(aProgram(output).path)).rejects.toThrow(message);
});

test("findNatsProgram rejects a nats-server with known defects for a new cluster", async () => {
  const [old, current] = [aProgram("nats-server: v2.14.5"), aProgram("nats-server: v2.15.3")];
  await expect(findNatsProgram(old.path, "", true)).rejects.toThrow("2.14.5, which has known");
  expect(await findNatsProgram(current.path, "", true)).toBe(current.path);
});
