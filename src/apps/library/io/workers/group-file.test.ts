import { chmodSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../../../../../test/support/harness/scratch-folder.ts";
import { type WorkerGroup, withWorker } from "../../workers/worker-group.ts";
import { openGroupFile } from "./group-file.ts";

const WORKER = { id: "a", pid: 1, seenAtMs: 0, phase: "serving" } as const;
const GROUP: WorkerGroup = { workers: [WORKER], holder: "a" };

function aGroupFile() {
  const parent = scratchFolder();
  const file = openGroupFile([parent], "orders");
  file.update(() => GROUP);
  const folder = join(parent, readdirSync(parent)[0] ?? "");
  const paths = (): string[] => readdirSync(folder).map((name) => join(folder, name));
  const [path = ""] = paths();
  const locks = (): string[] => paths().filter((one) => one !== path);
  return { file, other: openGroupFile([parent], "orders"), path, locks };
}

test("the state file is restored after a clean-up, and needs a private directory", () => {
  const parent = scratchFolder();
  const file = openGroupFile([join(parent, "missing"), parent], "orders");
  const group = file.update(() => ({ workers: [], holder: "a" }));
  const folder = join(parent, readdirSync(parent)[0] ?? "");
  rmSync(folder, { recursive: true });
  file.update((same) => same);
  expect(openGroupFile([parent], "orders").update((same) => same)).toEqual(group);
  chmodSync(folder, 0o777);
  expect(() => openGroupFile([parent], "orders")).toThrow(/not a private directory.*TMPDIR/);
});

test("a worker whose lock went stale cannot overwrite a later change", () => {
  const { file, other, locks } = aGroupFile();
  const later = { ...GROUP, holder: "later" };
  const result = file.update((group) => {
    for (const lock of locks()) {
      utimesSync(lock, 0, 0);
      expect([other.update(() => later), other.update(() => later)]).toEqual([undefined, later]);
    }
    return { ...group, holder: "paused" };
  });
  expect([result, file.update((same) => same), locks()]).toEqual([undefined, later, []]);
});

test.each([
  "",
  '{"workers":[',
  "null",
  '{"version":2,"members":[]}',
  '{"workers":[null]}',
  '{"workers":[],"registration":{"generation":"1"}}',
])("the content %j is replaced with the last known state", (text) => {
  const { file, path } = aGroupFile();
  writeFileSync(path, text);
  expect(file.update((same) => same)).toEqual(GROUP);
  expect(JSON.parse(readFileSync(path, "utf8"))).toEqual(GROUP);
});

test("the fields of a newer release are kept", () => {
  const { file, path } = aGroupFile();
  const newer = { ...WORKER, id: "b", added: 1 };
  writeFileSync(path, JSON.stringify({ workers: [newer], holder: "gone", added: 2 }));
  expect(file.update((group) => withWorker(group, WORKER, () => true))).toEqual({
    workers: [newer, WORKER],
    added: 2,
  });
});
