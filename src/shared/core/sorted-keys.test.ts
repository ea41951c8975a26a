import { expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { IdMap } from "./id-map.ts";
import { SortedMap } from "./sorted-keys.ts";

test("IdMap and SortedMap list the entries after a given key in sorted order", () => {
  const random = seededRandom(1);
  const key = () => String(Math.floor(random() * 300));
  const [byId, byKey] = [new IdMap<{ id: string }>(), new SortedMap<string, { id: string }>()];
  for (let read = 0; read < 100; read++) {
    for (let left = random() < 0.2 ? 700 : 5; left > 0; left--) {
      const id = key();
      if (random() < 0.6) byId.set(byKey.set(id, { id }).get(id) ?? { id });
      else expect(byId.delete(id)).toBe(byKey.delete(id));
    }
    const from = key();
    const expected = [...byKey.keys()]
      .filter((id) => id > from)
      .sort()
      .map((id) => ({ id }));
    expect([...byId.after(from)]).toEqual(expected);
    expect([...byKey.after(from)]).toEqual(expected);
  }
});

test("SortedMap lists the entries that getOrInsert and getOrInsertComputed add", () => {
  const map = new SortedMap<string, number>().set("b", 2);
  expect([...map.after("")]).toEqual([2]);
  map.getOrInsert("c", 3);
  map.getOrInsertComputed("a", () => 1);
  expect([...map.after("")]).toEqual([1, 2, 3]);
});
