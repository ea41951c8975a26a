import { expect, test } from "vitest";
import { parseViewAddress, serviceHref, viewHref } from "./address.ts";

test("a view's address survives encoding and parsing, even with special characters", () => {
  const address = viewHref(["services", "a/b", "50 %?"], { q: "x&y=ü", empty: "" });
  expect(parseViewAddress(address)).toEqual({
    path: ["services", "a/b", "50 %?"],
    query: { q: "x&y=ü" },
  });
  expect(serviceHref({ namespace: "shop", name: "cart" })).toBe("#/services/shop/cart");
});

test("an empty or malformed URL fragment is parsed without an error", () => {
  expect(parseViewAddress("")).toEqual({ path: ["services"], query: {} });
  expect(parseViewAddress("#services/%zz/")).toEqual({ path: ["services", "%zz"], query: {} });
});
