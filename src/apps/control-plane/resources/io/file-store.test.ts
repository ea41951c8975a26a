import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import {
  balancingPolicyIn,
  policyChange,
  policyKeyOf,
} from "../../../../../test/support/control-plane/policy-changes.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import { scratchFolder } from "../../../../../test/support/harness/scratch-folder.ts";
import { serviceKey } from "../../../../shared/core/names.ts";
import { resourceKey } from "../../../../shared/core/resource.ts";
import { storageFailedError } from "../../../../shared/files/storage-error.ts";
import type { ResourceStore } from "../resource-store.ts";
import { openFileStore, readResourceFile } from "./file-store.ts";
import { shedHistoryIfFull } from "./resource-file.ts";

const key = serviceKey("default", "orders");

let folder: string;
let path: string;

beforeEach(() => {
  folder = join(scratchFolder(), "state");
  path = join(folder, "policies");
});

const open = (): ResourceStore => openFileStore(path, new FakeClock());
const write = (store: ResourceStore, changeId: string): Promise<unknown> =>
  store.write(policyChange(key, "random", { changeId }));

test.each([
  ["cut short", (bytes: Buffer) => bytes.subarray(0, -3)],
  ["changed", (bytes: Buffer) => Buffer.from(bytes.toString().replace("random", "rANdom"))],
  ["another file", () => Buffer.from("hello\n")],
  ["empty", () => Buffer.alloc(0)],
])(
  "a resource file that is %s keeps the store from opening, until it is moved away",
  async (_, damage) => {
    await write(open(), "1");
    writeFileSync(path, damage(readFileSync(path)));
    expect(() => readResourceFile(path)).toThrow(/not a policy file/);
    expect(open).toThrow(/cannot be used.*weir restore/);
    expect(existsSync(path)).toBe(true);
    rmSync(path);
    const store = open();
    expect(store.history.list()).toEqual([]);
    await write(store, "2");
    expect(readResourceFile(path)).toMatchObject([{ key: policyKeyOf(key), changeId: "2" }]);
  },
);

test("security resources still apply when the resource file is missing, even after a second start", async () => {
  const kept = resourceKey("Access", serviceKey("default", "orders"));
  const deleted = resourceKey("Access", serviceKey("default", "cart"));
  const first = open();
  await write(first, "1");
  for (const key of [kept, deleted])
    await first.write({
      key,
      spec: '{"allow":[]}',
      expected: "",
      changedBy: "ann",
      changeId: key,
    });
  await first.write({
    key: deleted,
    spec: undefined,
    expected: "",
    changedBy: "ann",
    changeId: "gone",
  });
  rmSync(path);
  for (const store of [open(), open()]) {
    expect(store.history.list().map(({ key }) => key)).toEqual([kept]);
    expect(store.state.problem).toContain(`Rights were read from ${path}-guards`);
  }
});

test("an etag from before the store was recreated does not match", async () => {
  const clock = new FakeClock();
  const first = openFileStore(path, clock);
  const { etag } = await first.write(policyChange(key, "random"));
  rmSync(path);
  clock.advance(1);
  const second = openFileStore(path, clock);
  await write(second, "2");
  const stale = policyChange(key, "random", { expected: etag });
  await expect(second.write(stale)).rejects.toMatchObject({ code: "ETAG_MISMATCH" });
});

test("a change that could not be written has no effect and notifies no listener", async () => {
  const store = open();
  await write(store, "1");
  rmSync(folder, { recursive: true });
  writeFileSync(folder, "in the way");
  const told: string[] = [];
  store.watch((changed) => told.push(changed));
  const other = serviceKey("default", "carts");
  const change = policyChange(other, "random");
  await expect(store.write(change)).rejects.toMatchObject({ code: "STORAGE_FAILED" });
  expect(balancingPolicyIn(store, other)).toBeUndefined();
  expect(told).toEqual([]);
});

test("a file that is missing cannot be imported", () => {
  expect(() => readResourceFile(path)).toThrow(/does not exist/);
});

test("a deletion is stored even when the disk has no room for the history", async () => {
  const store = openFileStore(path, new FakeClock());
  await store.write(policyChange(serviceKey("default", "carts"), "random"));
  for (const balancing of ["random", "peak_ewma", undefined])
    await store.write(policyChange(key, balancing));
  const full = storageFailedError("write", path, Object.assign(new Error(), { code: "ENOSPC" }));
  let written: number[] = [];
  await shedHistoryIfFull(store.content(), async ({ revisions }) => {
    if (revisions.length > 2) throw full;
    written = revisions.map(({ revision }) => revision);
  });
  expect(written).toEqual([1, 4]);
});
