import { expect, test } from "vitest";
import { scratchFolder } from "../../../../../test/support/scratch-folder.ts";
import { noteAddress, ownAddress } from "./own-address.ts";

const machineAt = (own: string) => ({
  has: (ip: string) => ip === own,
  routeTo: async () => ({ source: own, isLocal: false }),
});

test.each([
  ["10.0.0.1", "10.0.0.1", "10.0.0.1"],
  ["10.0.0.1", "10.0.0.11", "10.0.0.11"],
  ["192.0.2.1", "10.0.0.11", "192.0.2.1"],
])(
  "a replica at 10.0.0.1 that advertised %s, and is now at %s, advertises %s",
  async (former, now, next) => {
    const stateDir = scratchFolder();
    const natsMember = { address: `${former}:7400`, others: ["10.0.0.2:7400"] };
    noteAddress(stateDir, natsMember.address, machineAt("10.0.0.1"));
    const facts = { stateDir, listen: "0.0.0.0:7400", token: undefined, natsMember };
    expect(await ownAddress(facts, machineAt(now))).toBe(`${next}:7400`);
  },
);
