import { mkdirSync, readFileSync, rmdirSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { quietLog } from "../../../test/support/control-plane/control-plane.ts";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { ALARMS_FILE, CONSUL_FILE } from "../../shared/files/formats.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";
import { StateFiles } from "./state-files.ts";

function open() {
  const folder = scratchFolder();
  const files = new StateFiles(folder, quietLog);
  return { files, path: join(folder, "consul"), document: files.document("consul", CONSUL_FILE) };
}

test("a damaged state file is set aside and reported, not overwritten", async () => {
  const { files, path, document } = open();
  await document.save(Buffer.from("first, and its end"));
  truncateSync(path, readFileSync(path).length - 5);
  expect(document.load()).toBeUndefined();
  await document.save(Buffer.from("second"));
  expect(readFileSync(`${path}.corrupt-1`, "utf8")).toContain("first");
  expect(files.problems).toEqual([expect.stringContaining("set aside as")]);
});

test("a failed write of a state file is reported as a problem until a write succeeds", async () => {
  const { files, path, document } = open();
  mkdirSync(path);
  expect(() => document.load()).toThrow(/cannot read/);
  await expect(document.save(Buffer.from("a"))).rejects.toThrow();
  expect(files.problems).toEqual([expect.stringContaining("cannot write")]);
  rmdirSync(path);
  await document.save(Buffer.from("a"));
  expect(files.problems).toEqual([]);
});

test("a failed write is retried, and the reported problem clears when the retry succeeds", async () => {
  const folder = join(scratchFolder(), "missing");
  const files = new StateFiles(folder, quietLog, {
    after: (_, task) => systemClock.after(10, task),
  });
  const document = files.document("alarms", ALARMS_FILE);
  await expect(document.save(Buffer.from("told"))).rejects.toThrow(/cannot write/);
  await waitUntil(() => expect(files.problems).toHaveLength(1));
  mkdirSync(folder);
  await waitUntil(() => expect(files.problems).toEqual([]));
  expect(String(document.load())).toBe("told");
});
