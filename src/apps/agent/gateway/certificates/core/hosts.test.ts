import { expect, test } from "vitest";
import type { RouteSpec } from "../../../../../routing/core/route-spec.ts";
import { hostsOfRoute, MAX_HOSTS, selectHostsToOrder } from "./hosts.ts";

test("hostsOfRoute returns a Route's hosts sorted, lowercased and without duplicates", () => {
  const rules = [
    { matches: [{ host: "B.test" }, {}] },
    {},
    { matches: [{ host: "b.test" }, { host: "a.test" }] },
  ];
  expect(hostsOfRoute({ rules } as RouteSpec)).toEqual(["a.test", "b.test"]);
});

test("when a Route has too many hosts for ACME, hosts that already have a certificate are preferred", () => {
  const many = Array.from({ length: MAX_HOSTS + 1 }, (_, i) => `h${i}.test`);
  const { wanted, refused } = selectHostsToOrder(
    ["*.test", "10.0.0.1", ...many],
    (host) => host === many.at(-1),
  );
  expect(wanted).toHaveLength(MAX_HOSTS);
  expect(refused).toEqual([
    { host: "*.test", problem: expect.stringContaining("wildcard") },
    { host: "10.0.0.1", problem: expect.stringContaining("no DNS name") },
    { host: many.at(-2), problem: expect.stringContaining("at most") },
  ]);
});
