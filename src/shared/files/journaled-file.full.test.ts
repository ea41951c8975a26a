import { copyFileSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { readChecksummed } from "./checksummed.ts";
import { type FileSnapshot, JournaledFile } from "./journaled-file.ts";

const FORMAT = { magic: "weir-test", version: 2 };
const EARLIER = { ...FORMAT, version: 1 };

function snapshot(bytes = 20_000): FileSnapshot {
  return { chunks: [Buffer.alloc(bytes - 1, "a"), Buffer.from("z")], plainVersion: () => 1 };
}

async function written() {
  const path = join(scratchFolder(), "file");
  const file = new JournaledFile(path, FORMAT);
  await file.replace(snapshot());
  expect(await file.append(["één", { two: 2 }])).toBe(true);
  return { path, file };
}

test("entries are appended to a private file, which an earlier release refuses until it is sealed", async () => {
  const { path, file } = await written();
  expect(readChecksummed(path, FORMAT)).toMatchObject({
    body: { length: 20_000 },
    journal: { entries: ["één", { two: 2 }] },
  });
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(() => readChecksummed(path, EARLIER)).toThrow(/later release/);
  await file.seal(() => snapshot(20_001));
  expect(readFileSync(path, "latin1")).toMatch(/^weir-test 1 [0-9a-f]{64} 0+20001\na+z$/);
});

test("a small file gets no journal", async () => {
  const { path, file } = await written();
  await file.replace(snapshot(100));
  expect(await file.append(["one"])).toBe(false);
  expect(readChecksummed(path, EARLIER)).toMatchObject({ kind: "ok", body: { length: 100 } });
});

test("entries that would make the journal long leave no trace", async () => {
  const { path, file } = await written();
  const before = readFileSync(path);
  expect(await file.append(["three", "x".repeat(2 ** 20)])).toBe(false);
  expect(readFileSync(path).equals(before)).toBe(true);
  expect(await file.append(["four"])).toBe(false);
});

test("a file that has lost or changed any confirmed byte of its journal is corrupt", async () => {
  const { path } = await written();
  const bytes = readFileSync(path);
  for (let at = bytes.indexOf("az") + 2; at < bytes.length; at++) {
    // The space after a line's checksum carries no content.
    if (bytes[at] === 0x20) continue;
    for (const damaged of [bytes.subarray(0, at), bytes.with(at, (bytes[at] ?? 0) ^ 1)]) {
      writeFileSync(path, damaged);
      expect(readChecksummed(path, FORMAT).kind).toBe("corrupt");
    }
  }
});

test("no flipped bit in the journal's mark goes unnoticed", async () => {
  const { path } = await written();
  const bytes = readFileSync(path);
  const lineEnd = bytes.indexOf("\n");
  for (let at = bytes.indexOf("20000 ") + 5; at <= lineEnd; at++)
    for (const bit of [1, 2, 4, 8, 16]) {
      writeFileSync(path, bytes.with(at, (bytes[at] ?? 0) ^ bit));
      expect(readChecksummed(path, FORMAT).kind).toBe("corrupt");
    }
});

test("entries whose confirmation could not be synced do not take effect", async () => {
  const { path, file } = await written();
  await using sample = await open(path);
  const firstLine = (): string | undefined => readFileSync(path, "latin1").split("\n")[0];
  const before = firstLine();
  const sync = vi.spyOn(Object.getPrototypeOf(sample) as FileHandle, "datasync");
  onTestFinished(() => sync.mockRestore());
  sync.mockImplementation(async () => {
    if (firstLine() !== before) throw Object.assign(new Error("I/O error"), { code: "EIO" });
  });
  expect(await file.append(["refused"])).toBe(false);
  expect(readChecksummed(path, FORMAT)).toMatchObject({ journal: { entries: { length: 2 } } });
});

test.each<[string, (path: string) => unknown]>([
  ["removed", (path) => rmSync(path)],
  ["cut short", (path) => truncateSync(path, statSync(path).size - 1)],
  ["replaced by an older copy", (path) => copyFileSync(`${path}.old`, path)],
  [
    "replaced by another process with the same content",
    async (path) => {
      const other = new JournaledFile(path, FORMAT);
      await other.replace(snapshot());
      await other.append(["één", { two: 2 }, "three"]);
    },
  ],
])("nothing is appended to a file that was %s", async (_, change) => {
  const { path, file } = await written();
  copyFileSync(path, `${path}.old`);
  await file.append(["three"]);
  await change(path);
  expect(await file.append(["four"])).toBe(false);
});

test("a process seals a file that it has read, unless another one has changed it since", async () => {
  const { path, file } = await written();
  const reader = new JournaledFile(path, FORMAT);
  reader.read();
  await file.append(["three"]);
  await reader.seal(snapshot);
  expect(reader.read()).toMatchObject({ journal: { entries: { length: 3 } } });
  await reader.seal(snapshot);
  expect(reader.read()).toMatchObject({ version: 1 });
});
