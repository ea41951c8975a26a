import { expect, test } from "vitest";
import {
  aProcessState,
  aRegistry,
  mergeInstanceState,
} from "../../../test/support/registry/registry.ts";

test("the registry's checksum is the same whether a replica applied each change or only the final state", () => {
  const [follower, newcomer] = [aRegistry({}), aRegistry({})];
  const first = aProcessState({ generation: 1 }, { owner: "other" });
  const later = aProcessState({ generation: 2 }, { owner: "other" });
  mergeInstanceState(follower, first);
  mergeInstanceState(newcomer, later);
  expect(follower.digest.sums).not.toEqual(newcomer.digest.sums);
  mergeInstanceState(follower, later);
  expect(follower.digest.sums).toEqual(newcomer.digest.sums);
});
