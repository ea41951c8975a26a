import { expect, test } from "vitest";
import { foreignNamespaceWarning } from "./foreign-namespace.ts";

test.each([
  [[], undefined],
  [["shop/web"], undefined],
  [["staging/web", "shop/web"], undefined],
  [["shop-staging/web"], "shop-staging/web"],
])(
  "a process with the services %j that resolves names in shop warns about %s",
  (services, expected) => {
    expect(foreignNamespaceWarning(services, "shop")?.service).toBe(expected);
  },
);
