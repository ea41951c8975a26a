import { expect, test } from "vitest";
import { TransientMap } from "./transient-map.ts";

test.each([
  { name: "Map", map: new Map() },
  { name: "TransientMap", map: new TransientMap() },
])("$name allows changes during an iteration", ({ map }) => {
  const [a, b, c] = [{ id: "a" }, { id: "b" }, { id: "c" }];
  for (const key of [a, b, c]) map.set(key, key.id);
  const seen = [];
  for (const value of map.values()) {
    seen.push(value);
    if (value !== "a") continue;
    for (const key of [a, b, b]) map.delete(key);
    map.set(a, "added again");
    map.set(c, "replaced");
  }
  expect(seen).toEqual(["a", "replaced", "added again"]);
  expect([...map.keys()]).toEqual([c, a]);
  expect([map.size, map.get(b), map.get(c)]).toEqual([2, undefined, "replaced"]);
});
