import { expect, test } from "vitest";
import { addressOf, parseAddress, serviceAddress } from "./address.ts";

test("a view's address survives encoding and parsing, even with special characters", () => {
  const address = addressOf(["services", "a/b", "50 %?"], { q: "x&y=ü", empty: "" });
  expect(parseAddress(address)).toEqual({
    path: ["services", "a/b", "50 %?"],
    query: { q: "x&y=ü" },
  });
  expect(serviceAddress({ namespace: "shop", name: "cart" })).toBe("#/services/shop/cart");
});

test("an empty or malformed URL fragment is parsed without an error", () => {
  expect(parseAddress("")).toEqual({ path: [], query: {} });
  expect(parseAddress("#services/%zz/")).toEqual({ path: ["services", "%zz"], query: {} });
});
