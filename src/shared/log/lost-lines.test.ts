import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";

test.each(["json", "text"])("a %s log reports its lost lines when it can write again", (format) => {
  const path = join(scratchFolder(), "log");
  // Reopening descriptor 2 as read-only makes writes fail, as a full disk would.
  const script = `
    import { closeSync, openSync } from "node:fs";
    import { setImmediate } from "node:timers/promises";
    import { createProgramLog } from ${JSON.stringify(new URL("./program-log.ts", import.meta.url))};
    process.stderr.on("error", () => {});
    const log = createProgramLog({ env: {}, name: "agent", format: "${format}" });
    for (const mode of ["a", "r", "r", "a", "a"]) {
      closeSync(2);
      openSync(${JSON.stringify(path)}, mode);
      log.info({}, "request");
      await setImmediate();
    }`;
  execFileSync(process.execPath, ["--input-type=module", "-e", script], { stdio: "ignore" });
  const reports = readFileSync(path, "utf8").match(/.*log lines were dropped.*/g);
  expect(reports).toEqual([expect.stringMatching(/total\W+2\b.*EBADF/)]);
});
