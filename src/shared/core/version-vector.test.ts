import { expect, test } from "vitest";
import { MAX_VECTOR_ENTRIES, type OriginPosition, VersionVector } from "./version-vector.ts";

const at = (replicaId: string, epoch: number, sequence: number): OriginPosition => ({
  replicaId,
  epoch,
  sequence,
});

function after(...answers: (readonly OriginPosition[])[]): OriginPosition[] {
  const seen = new VersionVector();
  for (const positions of answers) seen.merge(positions);
  return seen.list();
}

test("a version vector keeps the newest position of each origin", () => {
  expect(after([at("r1", 5, 10)], [at("r1", 5, 12)])).toEqual([at("r1", 5, 12)]);
  expect(after([at("r1", 5, 10)], [at("r1", 5, 9)])).toEqual([at("r1", 5, 10)]);
  expect(after([at("r1", 5, 10)], [at("r1", 6, 1)])).toEqual([at("r1", 6, 1)]);
  expect(after([at("r1", 6, 1)], [at("r1", 5, 10)])).toEqual([at("r1", 6, 1)]);
});

test("a version vector keeps an origin that an update does not mention", () => {
  expect(after([at("r1", 1, 1), at("r2", 1, 1)], [at("r1", 1, 2)], [])).toEqual([
    at("r1", 1, 2),
    at("r2", 1, 1),
  ]);
});

test("a version vector has a bounded size, and keeps the most recently added origins", () => {
  const many = Array.from({ length: 100 }, (_, i) => at(`r${i}`, 1, 1));
  expect(after(many)).toHaveLength(MAX_VECTOR_ENTRIES);
  const seen = after(many.slice(0, MAX_VECTOR_ENTRIES), many.slice(MAX_VECTOR_ENTRIES));
  expect(seen).toHaveLength(MAX_VECTOR_ENTRIES);
  expect(seen.at(-1)).toEqual(at("r99", 1, 1));
});

test("a version vector replaces an epoch from a wrong future clock only with an epoch that is not in the future", () => {
  const seen = new VersionVector();
  seen.merge([at("r1", 9e9, 1), at("r2", 9e9, 1)], 1_000);
  seen.merge([at("r1", 900, 4), at("r2", 8e9, 4)], 1_000);
  expect(seen.list()).toEqual([at("r1", 900, 4), at("r2", 9e9, 1)]);
});
