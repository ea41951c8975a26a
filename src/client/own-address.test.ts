import { expect, test } from "vitest";
import { machineAddress } from "./own-address.ts";

test.each([
  { route: { source: "10.0.0.7", isLocal: false }, first: "172.17.0.1", expected: "10.0.0.7" },
  { route: { source: "127.0.0.1", isLocal: true }, first: "10.0.0.8", expected: "10.0.0.8" },
  { route: undefined, first: "10.0.0.8", expected: "10.0.0.8" },
  { route: undefined, first: undefined, expected: "127.0.0.1" },
])(
  "with the route $route to the control plane, the machine's address is $expected",
  async (row) => {
    const network = {
      machine: "m",
      has: () => false,
      firstAddress: () => row.first,
      routeTo: async () => row.route ?? Promise.reject(new Error("no route")),
    };
    expect(await machineAddress(["server:7400"], network)).toBe(row.expected);
  },
);
