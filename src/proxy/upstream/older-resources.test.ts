import { expect, test } from "vitest";
import {
  aSnapshot,
  ENDPOINT_A,
  TEST_EPOCH,
} from "../../../test/support/client/endpoint-updates.ts";
import { startOrdersWatch } from "../../../test/support/client/watching.ts";
import { decodeService, writeService } from "../../client/endpoint-file/saved-service.ts";
import type { ServiceUpdate } from "../../discovery/core/update.ts";
import { ROLLBACK_DELAY_MS } from "./older-resources.ts";

const OTHER = TEST_EPOCH + 1;

function record(revision: number, { store = 1, isDeleted = false } = {}): ServiceUpdate {
  return {
    type: "service",
    namespace: "default",
    service: "orders",
    version: 1,
    settled: true,
    defaults: undefined,
    ...(!isDeleted && { resources: [{ kind: "Access", spec: "{}", revision }] }),
    resourcesPosition: { store, revision },
  };
}

const { resourcesPosition: _, ...WITHOUT_POSITION } = record(6);

/** Creates an agent's service table that holds resource revision 5. */
function anAgent() {
  const { table, clock } = startOrdersWatch();
  table.apply(record(5), TEST_EPOCH);
  table.apply(aSnapshot([ENDPOINT_A]), TEST_EPOCH);
  return { table, clock, revision: () => table.saved()[0]?.resources?.[0]?.revision };
}

test.each([
  ["keeps its own when the next replica has an older one", record(4), OTHER, 5],
  ["keeps its own when the next replica has never had one", aSnapshot([ENDPOINT_A]), OTHER, 5],
  [
    "keeps its own when the next replica has an older deletion",
    record(4, { isDeleted: true }),
    OTHER,
    5,
  ],
  ["takes a later one", record(6), OTHER, 6],
  ["takes a later deletion", record(6, { isDeleted: true }), OTHER, undefined],
  ["takes that of an earlier release, which sends no position", WITHOUT_POSITION, OTHER, 6],
  ["takes that of a new store", record(1, { store: 2 }), OTHER, 1],
  ["goes back with its own replica", record(4), TEST_EPOCH, 4],
])(
  "when a replica sends a resource revision, an agent that has revision 5 %s",
  (_, update, epoch, expected) => {
    const { table, revision } = anAgent();
    table.apply(update, epoch);
    expect(revision()).toBe(expected);
  },
);

test("an agent accepts an older resource revision if the replica does not catch up within two minutes", () => {
  const { table, clock, revision } = anAgent();
  table.apply(record(3), OTHER);
  clock.advance(ROLLBACK_DELAY_MS - 1);
  table.apply(record(4), OTHER);
  table.applyHeld();
  expect(revision()).toBe(5);
  clock.advance(1);
  table.applyHeld();
  expect(revision()).toBe(4);
});

test("a restarted agent also ignores an older resource revision", () => {
  const { table } = startOrdersWatch();
  table.restore(
    anAgent()
      .table.saved()
      .map((one) => decodeService(writeService(one).finish())),
  );
  table.apply(record(4), OTHER);
  expect(table.saved()[0]?.resources).toMatchObject([{ revision: 5 }]);
});
