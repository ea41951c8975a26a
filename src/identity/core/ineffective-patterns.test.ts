import { expect, test } from "vitest";
import { ineffectivePatternWarnings } from "./ineffective-patterns.ts";

test.each([
  ["/users/{id}", 1],
  ["/users/:id", 1],
  ["/users/.*", 1],
  ["/users/*", 0],
  ["/v1/users:search", 0],
])(
  "the access rule path %s causes %i warnings about unsupported template syntax",
  (path, count) => {
    expect(
      ineffectivePatternWarnings({ allow: [{ anonymous: true, paths: [path] }] }, "weir"),
    ).toHaveLength(count);
  },
);

test("an access rule that names a caller from another trust domain causes a warning if the mesh's trust domain is known", () => {
  const callers = ["web", "spiffe://weir/reader/ann", "spiffe://prod/ns/shop/svc/cart"];
  expect(ineffectivePatternWarnings({ allow: [{ callers }] }, "weir")).toEqual([
    expect.stringContaining("spiffe://prod/ns/shop/svc/cart never matches"),
  ]);
  expect([
    ineffectivePatternWarnings({ allow: [{ callers }] }, undefined),
    ineffectivePatternWarnings({}, "weir"),
  ]).toEqual([[], []]);
});
