import { expect, test } from "vitest";
import { freePort } from "../../../test/support/harness/free-port.ts";
import { systemNetwork } from "./local-network.ts";

test("the route to a loopback address is local, even if nothing listens there", async () => {
  const { source, isLocal } = await systemNetwork.routeTo(`127.0.0.1:${await freePort()}`);
  expect([source, isLocal]).toEqual(["127.0.0.1", true]);
  expect(systemNetwork.has(source)).toBe(true);
  expect(systemNetwork.has("203.0.113.7")).toBe(false);
});
