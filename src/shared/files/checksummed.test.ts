import {
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { readChecksummed, setAsideCorruptFile, writeChecksummed } from "./checksummed.ts";

const FORMAT = { magic: "weir-test", version: 1 };
const text = (value: string) => new TextEncoder().encode(value);

test("a checksummed file written in chunks is read back whole, and its first line identifies the format", async () => {
  const path = join(scratchFolder(), "file");
  await writeChecksummed(path, FORMAT, [text("one, "), text("two")]);
  expect(readChecksummed(path, FORMAT)).toEqual({
    kind: "ok",
    version: 1,
    body: Buffer.from("one, two"),
  });
  expect(readFileSync(path, "utf8")).toMatch(/^weir-test 1 [0-9a-f]{64} 0{15}8\none, two$/);
});

test("a checksummed file with an empty body is valid", async () => {
  const path = join(scratchFolder(), "file");
  await writeChecksummed(path, FORMAT, []);
  expect(readChecksummed(path, FORMAT)).toMatchObject({ kind: "ok" });
});

test("reading a checksummed file that was never written reports it as missing", () => {
  expect(readChecksummed(join(scratchFolder(), "file"), FORMAT)).toEqual({ kind: "missing" });
});

test.each<{ what: string; damage: (bytes: Buffer) => Buffer; reason: RegExp }>([
  { what: "empty", damage: () => Buffer.alloc(0), reason: /not a weir-test/ },
  { what: "noise", damage: () => Buffer.alloc(4096, 7), reason: /not a weir-test/ },
  { what: "cut short", damage: (bytes) => bytes.subarray(0, -1), reason: /7 bytes instead of 8/ },
  {
    what: "too long",
    damage: (bytes) => Buffer.concat([bytes, text("!")]),
    reason: /9 bytes instead of 8/,
  },
  { what: "flipped in one bit", damage: flipLastBit, reason: /checksum/ },
  {
    what: "without a version",
    damage: (bytes) => replace(bytes, "test 1", "test x"),
    reason: /not a weir-test/,
  },
])("a checksummed file that is $what is reported as corrupt", async ({ damage, reason }) => {
  const path = join(scratchFolder(), "file");
  await writeChecksummed(path, FORMAT, [text("one, two")]);
  writeFileSync(path, damage(readFileSync(path)));
  const read = readChecksummed(path, FORMAT);
  expect(read).toMatchObject({ kind: "corrupt", reason: expect.stringMatching(reason) });
});

test("a write to a full disk keeps the old file, and the error suggests a fix", async () => {
  const folder = scratchFolder();
  const path = join(folder, "file");
  await writeChecksummed(path, FORMAT, [text("old")]);
  function* full(): Generator<Uint8Array> {
    yield text("new");
    throw Object.assign(new Error("ENOSPC: no space left on device, write"), { code: "ENOSPC" });
  }
  await expect(writeChecksummed(path, FORMAT, full())).rejects.toMatchObject({
    code: "STORAGE_FAILED",
    message: `cannot write ${path}: the disk is full; free some space`,
  });
  expect(readChecksummed(path, FORMAT)).toMatchObject({ body: Buffer.from("old") });
  expect(readdirSync(folder)).toEqual(["file"]);
});

test("a link at the target path is replaced, not followed", async () => {
  const folder = scratchFolder();
  const path = join(folder, "file");
  const precious = join(folder, "precious");
  writeFileSync(precious, "precious");
  for (const name of [path, `${path}.tmp`]) symlinkSync(precious, name);
  await writeChecksummed(path, FORMAT, [text("new")]);
  expect(readChecksummed(path, FORMAT)).toMatchObject({ body: Buffer.from("new") });
  linkSync(precious, `${path}.tmp`);
  await writeChecksummed(path, FORMAT, [text("newer")]);
  expect(readFileSync(precious, "utf8")).toBe("precious");
  expect(readdirSync(folder)).toEqual(["file", "precious"]);
});

test("an error in the chunk encoder keeps the old file", async () => {
  const path = join(scratchFolder(), "file");
  await writeChecksummed(path, FORMAT, [text("old")]);
  function* failing(): Generator<Uint8Array> {
    yield text("new");
    throw new Error("cannot encode");
  }
  await expect(writeChecksummed(path, FORMAT, failing())).rejects.toThrow(/cannot encode/);
  expect(readChecksummed(path, FORMAT)).toMatchObject({ body: Buffer.from("old") });
});

test("an unreadable file is an error, not a missing file", () => {
  const path = join(scratchFolder(), "file");
  mkdirSync(path);
  expect(() => readChecksummed(path, FORMAT)).toThrow(/^cannot read /);
});

test("corrupt files that are set aside are numbered, and at most five are kept", () => {
  const folder = scratchFolder();
  const path = join(folder, "file");
  for (let crash = 0; crash < 8; crash++) {
    writeFileSync(path, `${crash}`);
    setAsideCorruptFile(path);
  }
  const kept = [1, 2, 3, 4, 5].map((number) => `file.corrupt-${number}`);
  expect(readdirSync(folder).sort()).toEqual(kept);
  expect(readFileSync(`${path}.corrupt-1`, "utf8")).toBe("0");
});

function flipLastBit(bytes: Buffer): Buffer {
  const last = bytes.length - 1;
  bytes.writeUInt8(bytes.readUInt8(last) ^ 1, last);
  return bytes;
}

function replace(bytes: Buffer, from: string, to: string): Buffer {
  return Buffer.from(bytes.toString("latin1").replace(from, to), "latin1");
}
