import { expect, test } from "vitest";
import { aLeaseKey } from "../../../test/support/registry/builders.ts";
import { aProcessState } from "../../../test/support/registry/registry.ts";
import type { InstanceId } from "../../shared/core/names.ts";
import { ChangeLog, MAX_LOG_ENTRIES } from "./change-log.ts";
import type { StateEntry } from "./messages.ts";

const entry = (id: string): StateEntry => ({
  service: aLeaseKey("").service,
  id: id as InstanceId,
  state: [aProcessState({ id })],
});
const ids = (entries: readonly StateEntry[] | undefined) => entries?.map(({ id }) => id).join(" ");

test("the change log returns the changes after a given sequence number", () => {
  const log = new ChangeLog({ replicaId: "a", epoch: 1 });
  expect(log.append([entry("a"), entry("b")])).toMatchObject([{ prevSeq: 0, seq: 2 }]);
  log.append([entry("c")]);
  expect(ids(log.since(1))).toBe("b c");
  expect(log.since(3)).toEqual([]);
  expect(log.since(4)).toBeUndefined();
  log.append(Array.from({ length: MAX_LOG_ENTRIES }, () => entry("x")));
  expect(log.since(2)).toBeUndefined();
  expect(log.since(3)).toHaveLength(MAX_LOG_ENTRIES);
});

test("the change log splits batches by count and size, and puts an oversized entry in its own batch", () => {
  const byNumber = new ChangeLog(
    { replicaId: "a", epoch: 1 },
    { maxEntries: 2, maxBytes: 1_000_000 },
  );
  const batches = byNumber.append(["a", "b", "c"].map(entry));
  expect(batches.map(({ entries }) => ids(entries))).toEqual(["a b", "c"]);
  const bySize = new ChangeLog({ replicaId: "a", epoch: 1 }, { maxEntries: 9, maxBytes: 10 });
  expect(bySize.append(["a", "b"].map(entry))).toMatchObject([{ seq: 1 }, { prevSeq: 1, seq: 2 }]);
});
