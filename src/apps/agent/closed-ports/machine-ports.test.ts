import { expect, test, vi } from "vitest";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { anInstance } from "../../../../test/support/registry/builders.ts";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import { machinePortRules } from "./core/port-rules.ts";
import { MachinePorts } from "./machine-ports.ts";

const at = (key: string, port: number, programHost = "127.0.0.1"): InboundInstance => ({
  key,
  instance: anInstance({ ports: [{ name: "http", port, protocol: "http1" }] }),
  defaults: undefined,
  probe: undefined,
  programHost,
});

const NONE = { undecided: [], unrestricted: [] };

function aMachine(saved: number[] = []) {
  const clock = new FakeClock();
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const kernel = { ports: saved as readonly number[], installs: 0, isBroken: false };
  const ports = new MachinePorts({
    clock,
    log,
    network: { has: () => false },
    table: "t",
    saved,
    advice: "",
    isProven: async (address) => machinePortRules("t", kernel.ports).proofAddress === address,
    async install(wanted) {
      kernel.installs++;
      if (kernel.isBroken) throw new Error("not permitted");
      kernel.ports = wanted;
    },
  });
  return { clock, log, kernel, ports };
}

test("a machine whose services refuse nobody gets no rules", async () => {
  const { ports, kernel } = aMachine();
  await ports.block([], { undecided: [at("a", 80)], unrestricted: [at("b", 81)] });
  expect(kernel.installs).toBe(0);
});

test("a port stays closed while any of its services refuses callers", async () => {
  const { ports, kernel } = aMachine();
  const [a, b] = [at("a", 80), at("b", 80)];
  expect(await ports.block([a, at("far", 82, "10.0.0.9")], NONE)).toEqual(new Set(["a"]));
  await ports.block([], { ...NONE, unrestricted: [b] });
  expect(kernel.ports).toEqual([80]);
  await ports.block([], { ...NONE, unrestricted: [a] });
  expect(kernel.ports).toEqual([]);
});

test("a restarted agent keeps a port closed until it knows the rules, and opens a removed instance's port later", async () => {
  const { ports, kernel, clock } = aMachine([80, 81, 82]);
  const undecided = [at("a", 80)];
  await ports.block([], { undecided, unrestricted: [at("b", 81)] });
  expect(kernel.ports).toEqual([80, 82]);
  for (let i = 0; i < 3; i++) {
    clock.advance(30_000);
    await ports.block([], { ...NONE, undecided });
  }
  expect(kernel.ports).toEqual([80]);
});

test("rules that a firewall has removed return, and count as missing while they cannot", async () => {
  const { ports, kernel, clock, log } = aMachine();
  const blocked = async (afterMs: number) => {
    clock.advance(afterMs);
    return (await ports.block([at("a", 80)], NONE)).has("a");
  };
  await blocked(0);
  kernel.ports = [];
  expect([await blocked(1_000), kernel.ports]).toEqual([true, [80]]);
  Object.assign(kernel, { ports: [], isBroken: true, installs: 0 });
  expect([await blocked(1_000), await blocked(1_000), await blocked(10_000)]).toEqual([
    false,
    false,
    false,
  ]);
  expect([kernel.installs, log.error.mock.calls.length]).toEqual([2, 1]);
  kernel.isBroken = false;
  expect(await blocked(10_000)).toBe(true);
});
