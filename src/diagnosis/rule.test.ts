import { expect, test } from "vitest";
import type { MeshFacts } from "./facts.ts";
import { weirCommand } from "./rule.ts";

test("a suggested command has its flags before its comment", () => {
  const facts = { target: { flags: " --server cp:7400" } } as MeshFacts;
  expect(weirCommand(facts, "health    # why")).toBe("weir health --server cp:7400    # why");
  expect(weirCommand(facts, "health")).toBe("weir health --server cp:7400");
});
