import { expect, test } from "vitest";
import type { ServiceKey } from "./names.ts";
import { ownNamespace, SEVERAL_NAMESPACES } from "./own-namespace.ts";

test.each([
  [[], [], "default"],
  [[], ["web"], "default"],
  [[], ["staging/web"], "staging"],
  [[], ["web", "staging/web"], SEVERAL_NAMESPACES],
  [["staging/tests"], [], "staging"],
  [["staging/web", "staging/api"], ["web"], "staging"],
  [["staging/web"], ["default/web"], SEVERAL_NAMESPACES],
  [["default/web", "staging/web"], [], SEVERAL_NAMESPACES],
  [["default/web", "staging/web"], ["staging/web"], "staging"],
  [["default/web", "staging/web"], ["web"], "default"],
  [["qa/web", "staging/web"], ["web"], SEVERAL_NAMESPACES],
])("an identity for %j that serves %j calls short names in %s", (certified, served, expected) => {
  expect(ownNamespace(certified as ServiceKey[], served)).toBe(expected);
});
