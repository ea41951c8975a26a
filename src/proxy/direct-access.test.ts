import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { aServer } from "../../test/support/mesh/mesh.ts";
import { anInstance } from "../../test/support/registry/builders.ts";
import { systemNetwork } from "../shared/network/local-network.ts";
import { DirectAccessMonitor } from "./direct-access.ts";
import type { InboundInstance } from "./inbound-address.ts";

interface World {
  listening?: string[];
  refuses?: boolean | undefined;
  blocks?: boolean;
  machine?: string;
}

function aMonitor(fields: Partial<InboundInstance>, world: World) {
  const labels: string[] = [];
  const monitor = new DirectAccessMonitor({
    network: {
      ...systemNetwork,
      machine: world.machine ?? "m",
      has: () => false,
      listeningAt: async () => world.listening ?? [],
    },
    portBlocker:
      world.blocks === undefined
        ? undefined
        : { block: async (wanted) => new Set(world.blocks ? wanted.map(({ key }) => key) : []) },
    refusesCallers: () => world.refuses,
    onDirectAccess: (_, label) => labels.push(label),
  });
  const instance = anInstance({ ports: [{ name: "http", port: 80, protocol: "http1" }] });
  monitor.watch({ key: "o", instance, defaults: undefined, probe: undefined, ...fields });
  return { monitor, labels };
}

const ANY = ["127.0.0.1", "::"];
const BLOCKED = { directAccess: "blocked" } as const;

test.each<[Partial<InboundInstance>, World, string]>([
  [{}, { listening: ["127.0.0.1", "::1"] }, "closed"],
  [{}, { listening: ANY }, "open [::]:80"],
  [{}, { listening: ANY, refuses: true, blocks: true }, "open [::]:80"],
  [{}, {}, "pending"],
  [{}, { machine: "" }, "open"],
  [{ programHost: "app" }, { listening: ["127.0.0.1"] }, "open app:80"],
  [
    { programHost: "127.0.0.9", isStandIn: true },
    { listening: ["127.0.0.9"] },
    "open 127.0.0.9:80",
  ],
  [{ directAccess: "firewalled" }, { listening: ANY }, "firewalled"],
  [BLOCKED, { listening: ANY, refuses: true, blocks: true }, "closed"],
  [
    { ...BLOCKED, inbound: "10.0.0.7:80" },
    { listening: ["127.0.0.1", "10.0.0.7"], refuses: true },
    "closed",
  ],
  [
    { ...BLOCKED, inbound: "10.0.0.7:80" },
    { listening: ["10.0.0.8"], refuses: true, blocks: true },
    "open 10.0.0.8:80",
  ],
  [BLOCKED, { listening: ANY, refuses: true, blocks: false }, "open [::]:80"],
  [BLOCKED, { listening: ANY, refuses: true }, "open [::]:80"],
  [BLOCKED, { listening: ANY, refuses: false, blocks: true }, "pending"],
  [BLOCKED, { listening: ANY, refuses: undefined, blocks: true }, "pending"],
])("an instance with %j in %j is %s", async (fields, world, label) => {
  const { labels } = aMonitor(fields, world);
  await turn();
  expect(labels).toEqual([label]);
});

test("the label follows lost rules within a second, and a new listening address within five", async () => {
  const world = { listening: ["127.0.0.1"], refuses: true, blocks: true };
  const { monitor, labels } = aMonitor(BLOCKED, world);
  const pass = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      monitor.secondPassed();
      await turn();
    }
  };
  await turn();
  Object.assign(world, { listening: ANY, blocks: false });
  await pass(1);
  expect(labels).toEqual(["closed", "open [::]:80"]);
  world.listening = ["127.0.0.1"];
  await pass(5);
  expect(labels).toEqual(["closed", "open [::]:80", "closed"]);
});

test.runIf(process.platform === "linux")(
  "the system network reports the address on which a server listens",
  async () => {
    const { port } = await aServer(() => {});
    expect(await systemNetwork.listeningAt?.(port)).toContain("127.0.0.1");
  },
);
