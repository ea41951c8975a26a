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
  directAccess: "blocked",
});

const NONE = { undecided: [], unrestricted: [] };

function aMachine(saved: number[] = [], configured: InboundInstance[] = []) {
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
    configured: () => configured,
    isProven: async (address) => machinePortRules("t", kernel.ports).proofAddress === address,
    async install(wanted) {
      kernel.installs++;
      if (kernel.isBroken) throw new Error("not permitted");
      kernel.ports = wanted;
    },
  });
  return { clock, log, kernel, ports };
}

test("a machine whose services refuse no caller gets no rules", async () => {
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

test("a restarted agent keeps a port closed while its settings list it, even if its proxy never starts", async () => {
  const { ports, kernel, clock } = aMachine([80, 81, 82], [at("a", 80), at("b", 81)]);
  await ports.block([], { ...NONE, unrestricted: [at("b", 81)] });
  clock.advance(3_600_000);
  await ports.review();
  expect(kernel.ports).toEqual([80]);
});

test.each([
  ["is removed", [], []],
  ["has no inbound listener any more", [{ ...at("a", 80), isDirect: true }], []],
  ["has lost its proxy", [at("a", 80)], [80]],
])("after an instance %s, its settings decide about its port", async (_, configured, closed) => {
  const { ports, kernel, clock } = aMachine([], configured);
  await ports.block([at("a", 80)], NONE);
  clock.advance(1_000);
  await ports.review();
  expect(kernel.ports).toEqual([80]);
  clock.advance(2_000);
  await ports.review();
  expect(kernel.ports).toEqual(closed);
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
