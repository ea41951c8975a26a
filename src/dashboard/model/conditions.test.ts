import { expect, test } from "vitest";
import { describeMatches, describeRate } from "./conditions.ts";

test("the conditions of a match are joined with 'and', and alternative matches with 'or'", () => {
  expect(describeMatches()).toEqual(["any request"]);
  expect(
    describeMatches([
      { host: "a.test", method: "GET", path: { prefix: "/a" }, query: { q: { regex: "x+" } } },
      {
        grpc: { service: "shop.Orders" },
        headers: { a: "1", b: { present: false } },
        caller: "web",
      },
    ]),
  ).toEqual([
    "host is a.test and method is GET and path starts with /a and parameter q matches x+",
    "or gRPC method is shop.Orders/* and header a is 1 and header b is absent and caller is web",
  ]);
});

test("a rate limit's description says where the requests are counted", () => {
  const rate = { name: "all", perSecond: 5 };
  expect(describeRate(rate)).toBe("5 requests/s, at each calling agent");
  expect(describeRate({ ...rate, per: "ip", shared: true, at: "instances", burst: 9 })).toBe(
    "5 requests/s per ip, shared by all instances, burst 9",
  );
});
