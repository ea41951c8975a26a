import { expect, test } from "vitest";
import { anInstance } from "../../../test/support/registry/builders.ts";
import { decodeRecord, encodeRecord } from "./registry-records.ts";

test.each([
  [{}, {}],
  [{}, { drainedAtMs: 1_800_000_000_000 }],
  [{}, { maintenanceRevision: 7, written: { epoch: 5, revision: 2 } }],
  [{ native: "consul:{}" }, { maintenanceRevision: 7, repeatedHlc: 9 }],
])("a saved record of the instance %j keeps %j", (of, fields) => {
  const record = {
    instance: anInstance(of),
    firstRegisteredHlc: 3,
    operatorRevision: 1,
    isDraining: true,
    ...fields,
  };
  expect(decodeRecord(encodeRecord(record))).toEqual(record);
});
