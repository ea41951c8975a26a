import { expect, test } from "vitest";
import { subscriberNetwork } from "./ip-address.ts";

test.each([
  ["2001:db8:1:2:3:4:5:6", "2001:db8:1:2::/64"],
  ["2001:0DB8::1", "2001:db8:0:0::/64"],
  ["2001::2:3:4:5:6", "2001:0:0:2::/64"],
  ["2001::2:3:4:192.0.2.1", "2001:0:0:2::/64"],
  ["::ffff:c000:201", "::ffff:c000:201"],
  ["64:ff9b::192.0.2.1", "64:ff9b::192.0.2.1"],
])("the IPv6 address %s is attributed to the client network %s", (address, network) => {
  expect(subscriberNetwork(address)).toBe(network);
});
