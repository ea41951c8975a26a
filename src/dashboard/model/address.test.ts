import { expect, test } from "vitest";
import { addressOf, readAddress, serviceAddress } from "./address.ts";

test("an address that was made is read back, whatever its parts hold", () => {
  const address = addressOf(["services", "a/b", "50 %?"], { q: "x&y=ü", empty: "" });
  expect(readAddress(address)).toEqual({
    path: ["services", "a/b", "50 %?"],
    query: { q: "x&y=ü" },
  });
  expect(serviceAddress({ namespace: "shop", name: "cart" })).toBe("#/services/shop/cart");
});

test("what people type by hand is read, too", () => {
  expect(readAddress("")).toEqual({ path: [], query: {} });
  expect(readAddress("#services/%zz/")).toEqual({ path: ["services", "%zz"], query: {} });
});
