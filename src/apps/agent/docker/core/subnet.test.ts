import { assert, expect, test } from "vitest";
import { findServiceAddress, parseBridgeSubnet } from "./subnet.ts";

test.each([
  "",
  "10.87.0.0",
  "10.87.0.1/16",
  "10.0.0.0/8",
  "10.87.0.0/25",
  "10.300.0.0/16",
  "fd00::/16",
])("%j is no bridge subnet", (text) => {
  expect(parseBridgeSubnet(text)).toBeUndefined();
});

test("services get every address of the upper half, except the broadcast address", () => {
  const subnet = parseBridgeSubnet("192.168.5.0/24");
  assert(subnet);
  const used = new Set<string>();
  for (let i = 0; i < 127; i++) used.add(findServiceAddress(subnet, 99n, used) ?? "");
  expect(used).toEqual(new Set(Array.from({ length: 127 }, (_, i) => `192.168.5.${128 + i}`)));
  expect(findServiceAddress(subnet, 99n, used)).toBeUndefined();
});
