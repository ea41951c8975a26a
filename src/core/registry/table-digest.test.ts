import { expect, test } from "vitest";
import { aProcess, aRegistry, merged } from "../../../test/support/registry/registry.ts";

test("a replica that followed a change has the digest of one that only got its result", () => {
  const [follower, newcomer] = [aRegistry({}), aRegistry({})];
  const first = aProcess({ generation: 1 }, { owner: "other" });
  const later = aProcess({ generation: 2 }, { owner: "other" });
  merged(follower, first);
  merged(newcomer, later);
  expect(follower.digest.sums).not.toEqual(newcomer.digest.sums);
  merged(follower, later);
  expect(follower.digest.sums).toEqual(newcomer.digest.sums);
});
