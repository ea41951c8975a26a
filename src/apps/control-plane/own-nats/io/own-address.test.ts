import { expect, test } from "vitest";
import { quietLog } from "../../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import { scratchFolder } from "../../../../../test/support/harness/scratch-folder.ts";
import { OwnAddress, type OwnAddressOptions, saveIsAddressLocal } from "./own-address.ts";

/** A replica whose stored address is 10.0.0.1, and whose peer reaches only 10.0.0.0/24. */
function startAt(ip: string, options: Partial<OwnAddressOptions> = {}, wasLocal = true) {
  const [stateDir, clock, machine] = [scratchFolder(), new FakeClock(), { ip }];
  saveIsAddressLocal(stateDir, wasLocal);
  const address = new OwnAddress({
    replicaId: "a",
    stateDir,
    configured: undefined,
    stored: () => "10.0.0.1:7400",
    peers: () => ["10.0.0.2:7400"],
    verify: async (one) =>
      one.startsWith("10.0.0.") ? undefined : Promise.reject(new Error("b timed out")),
    network: {
      has: (one) => one === machine.ip,
      routeTo: async () => ({ source: machine.ip, isLocal: false }),
    },
    clock,
    log: quietLog,
    ...options,
  });
  const after = async (ms: number) => {
    await address.refresh().catch(() => undefined);
    clock.advance(ms);
    await address.refresh().catch(() => undefined);
    return [address.current, address.isVerified];
  };
  return { address, machine, after };
}

test("a replica whose network interface comes up late does not switch to an address that no peer can reach", async () => {
  const { address, machine, after } = startAt("192.0.2.1");
  expect(await after(60_000)).toEqual(["10.0.0.1:7400", false]);
  expect(address.fault?.description).toContain("stored address 10.0.0.1 (b timed out)");
  machine.ip = "10.0.0.1";
  expect(await after(0)).toEqual(["10.0.0.1:7400", true]);
  expect(address.fault).toBeUndefined();
});

test("a replica switches to its machine's new address after a grace period, and can switch back until the new address is recorded", async () => {
  const { machine, after } = startAt("10.0.0.11");
  expect(await after(9_000)).toEqual(["10.0.0.1:7400", false]);
  expect(await after(1_000)).toEqual(["10.0.0.11:7400", true]);
  machine.ip = "10.0.0.1";
  expect(await after(0)).toEqual(["10.0.0.1:7400", true]);
});

test("a replica keeps its stored address if that address is a NAT address rather than a local one", async () => {
  expect(await startAt("10.0.0.11", {}, false).after(60_000)).toEqual(["10.0.0.1:7400", true]);
});

test.each([
  ["10.0.0.11:7400", ["10.0.0.2:7400"], ["10.0.0.11:7400", true]],
  ["192.0.2.1:7400", ["10.0.0.2:7400"], ["10.0.0.1:7400", false]],
  ["192.0.2.1:7400", [], ["192.0.2.1:7400", true]],
])(
  "a replica with --advertise %s and the peers %j ends up with [address, isVerified] = %j",
  async (configured, peers, expected) => {
    expect(await startAt("10.0.0.1", { configured, peers: () => peers }).after(0)).toEqual(
      expected,
    );
  },
);
