import { expect, test } from "vitest";
import { bridgeRules } from "./bridge-rules.ts";
import type { BridgeSubnet } from "./subnet.ts";

test("a container may call the port number of the listener itself", () => {
  const subnet = { gateway: "10.87.0.1", serviceRange: "10.87.128.0/17" } as BridgeSubnet;
  const redirect = { address: "10.87.128.1", port: undefined, listen: "10.87.128.1:15060" };
  expect(bridgeRules(subnet, [redirect])).toMatch(
    /iifname "weir0" ip daddr 10.87.128.1 tcp dport 15060 return.*reject/s,
  );
});

test("a direct connection between containers is reset before Docker can drop it", () => {
  const subnet = { gateway: "10.87.0.1", serviceRange: "10.87.128.0/17" } as BridgeSubnet;
  expect(bridgeRules(subnet, [])).toMatch(
    /hook forward priority -10[^}]*iifname "weir0" oifname "weir0" .*reject with tcp reset/,
  );
});
