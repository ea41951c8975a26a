import { expect, test } from "vitest";
import { seededRandom } from "../support/determinism/seeded-random.ts";
import { fuzzRegistries } from "./registries.ts";

test("mutated messages of other registries are parsed or rejected, and never cause an internal error", async () => {
  const report = await fuzzRegistries(seededRandom(11), () => true);
  expect(report).toMatchObject({ cases: 430, crashes: 0, examples: [] });
}, 60_000);
