import { expect, test, vi } from "vitest";
import {
  aSnapshot,
  ENDPOINT_A,
  ENDPOINT_A_DRAINING,
  ENDPOINT_B,
  TEST_EPOCH,
} from "../../../test/support/client/endpoint-updates.ts";
import { startOrdersWatch, upstreamOf } from "../../../test/support/client/watching.ts";

test("an agent reports an unreadable Route, and keeps the previous Route in memory and on disk", () => {
  const { table } = startOrdersWatch();
  const apply = (spec: object, revision: number) => {
    const resources = [{ kind: "Route", spec: JSON.stringify(spec), revision }];
    const names = { namespace: "default", service: "orders", version: revision };
    return table.apply(
      { type: "service", ...names, settled: true, defaults: undefined, resources },
      TEST_EPOCH,
    );
  };
  table.apply(aSnapshot([ENDPOINT_A]), TEST_EPOCH);
  expect(apply({ rules: [{ name: "good" }] }, 1)).toBeUndefined();
  expect(apply({ rules: [{ ofALaterRelease: 1 }] }, 2)?.rejected).toEqual([
    { id: "routes", reason: expect.stringContaining("ofALaterRelease") },
  ]);
  expect(upstreamOf(table).rules?.rules[0]?.name).toBe("good");
  expect(table.saved()[0]?.resources).toMatchObject([{ revision: 1 }]);
});

test("a draining endpoint gets no requests even if no other endpoint matches the route's subset", () => {
  const { table } = startOrdersWatch();
  table.apply(
    aSnapshot([{ ...ENDPOINT_A_DRAINING, metadata: new Map([["version", "v2"]]) }, ENDPOINT_B]),
    TEST_EPOCH,
  );
  const subset = { labels: { version: "v2" }, without: [] };
  expect(upstreamOf(table).choiceOf(subset).candidates).toEqual([]);
});

test("a Policy disables ejection until it is deleted, also in an agent that starts from saved endpoints", () => {
  const { table } = startOrdersWatch();
  table.apply(aSnapshot([ENDPOINT_A]), TEST_EPOCH);
  const live = vi.spyOn(upstreamOf(table), "setEjection");
  const record = {
    type: "service",
    namespace: "default",
    service: "orders",
    settled: true,
    defaults: undefined,
  } as const;
  const resources = [{ kind: "Policy", spec: '{"ejection":false}', revision: 1 }];
  table.apply({ ...record, version: 1, resources }, TEST_EPOCH);
  const saved = table.saved();
  table.apply({ ...record, version: 2 }, TEST_EPOCH);
  expect(live.mock.calls).toEqual([[false], [true]]);

  const restarted = startOrdersWatch().table;
  const entry = restarted.subscribe("default", "orders");
  const restored = entry && vi.spyOn(entry.upstream, "setEjection");
  restarted.restore(saved);
  expect(restored?.mock.calls).toEqual([[false]]);
});
