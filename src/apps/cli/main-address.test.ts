import type { NetworkInterfaceInfo } from "node:os";
import { expect, test } from "vitest";
import { defaultAdvertiseHost } from "./main-address.ts";

const at = (address: string, internal = false) => [
  { address, internal, family: "IPv4" } as NetworkInterfaceInfo,
];

const TWO = { lo: at("127.0.0.1", true), docker0: at("172.17.0.1"), eth0: at("10.0.0.7") };

test("a machine with several interfaces advertises the address of the one with the default route", () => {
  const routes = "docker0\t000011AC\t00000000\neth0\t00000000\t0100000A\n";
  expect(defaultAdvertiseHost(TWO, routes)).toBe("10.0.0.7");
});

test("choosing an address to advertise fails if there are several addresses and no default route", () => {
  expect(() => defaultAdvertiseHost(TWO, "")).toThrow("has 172.17.0.1, 10.0.0.7; name the address");
});
