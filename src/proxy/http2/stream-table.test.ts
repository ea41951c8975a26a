import * as fc from "fast-check";
import { expect, test } from "vitest";
import { StreamTable } from "./stream-table.ts";

test("StreamTable behaves like a Map, even when ids share a slot", async () => {
  const steps = fc.array(fc.tuple(fc.constantFrom(1, 1, 64, 128, 0, 0), fc.nat()), {
    size: "large",
  });
  const property = fc.property(steps, (all) => {
    const [table, map, ids] = [new StreamTable<string>(), new Map<number, string>(), [1]];
    for (const [gap, choice] of all) {
      const id = gap === 0 ? (ids[choice % ids.length] ?? 0) : (ids.at(-1) ?? 0) + 2 * gap;
      if (gap > 0) ids.push(id);
      for (const one of [table, map]) gap === 0 ? one.delete(id) : one.set(id, `${id}`);
    }
    expect([table.size, ...table.values()]).toEqual([map.size, ...map.values()]);
    expect(ids.map((id) => table.get(id))).toEqual(ids.map((id) => map.get(id)));
  });
  await fc.assert(property, { seed: 1, numRuns: 50 });
});
