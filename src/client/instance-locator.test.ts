import { expect, test } from "vitest";
import { fakeNetwork } from "../../test/support/client/fake-network.ts";
import { FakeLog } from "../../test/support/client/fake-streams.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { parseLocalInstances } from "../proxy/local-instances.ts";
import { instanceSchema } from "../proxy/settings-schema.ts";
import { NO_LOCALITY } from "../shared/core/instance.ts";
import type { Prober } from "../shared/probe/prober.ts";
import { InstanceAddressFinder } from "./instance-locator.ts";
import type { LocalInstance } from "./local-instance.ts";

const settled = () => new Promise((resolve) => setImmediate(resolve));

async function located(
  controlPlanes: string[],
  address: string | undefined,
  { listening = [] as string[], network = fakeNetwork } = {},
) {
  const clock = new FakeClock();
  const prober: Prober = {
    probe: async ({ host }) =>
      listening.includes(host)
        ? { ok: true, detail: "" }
        : { ok: false, detail: "refused", isRefused: true },
  };
  const locator = new InstanceAddressFinder({
    controlPlanes,
    network,
    prober,
    clock,
    log: new FakeLog(),
  });
  const settings = instanceSchema.parse({ service: "orders", id: "o-1", port: 80, address });
  const { instances } = parseLocalInstances([settings], "default", NO_LOCALITY);
  const seen: LocalInstance[] = [];
  for (const local of instances) locator.add(local, (one) => seen.push(one));
  await settled();
  const probe = () => {
    const plan = seen.at(-1)?.probe;
    return plan && (plan.prober ?? prober).probe(plan.target, 1_000, new AbortController().signal);
  };
  const places = () =>
    seen.map(({ instance, machine }) => `${instance.address.value} ${machine ?? ""}`.trim());
  return { clock, locator, probe, places };
}

test.each([
  ["127.0.0.1:7400", undefined, "127.0.0.1 a1"],
  ["10.0.0.7:7400", undefined, "127.0.0.1 a1"],
  ["127.0.0.1:7400,gone:7400", undefined, "127.0.0.1 a1"],
  ["cp:7400", undefined, "10.0.0.7"],
  ["127.0.0.1:7400,gone:7400,cp6:7400", undefined, "fd00::7"],
  ["localhost:7400", "auto", "127.0.0.1 a1"],
  ["10.0.0.7:7400", "auto", "10.0.0.7"],
  ["cp:7400", "auto", "10.0.0.7"],
  ["cp:7400", "127.0.0.1", "127.0.0.1 a1"],
  ["cp:7400", "localhost", "localhost a1"],
  ["gone:7400", "web-1", "web-1"],
])(
  "with control planes %s, the configured instance address %s resolves to %s",
  async (planes, address, place) => {
    expect((await located(planes.split(","), address)).places()).toEqual([place]);
  },
);

test.each([
  [false, ["10.0.0.7"]],
  [true, []],
])(
  "without a network route, choosing an instance's address is retried until the instance is removed (removed: %s)",
  async (isRemoved, expected) => {
    let name = "gone:7400";
    const network = { ...fakeNetwork, routeTo: () => fakeNetwork.routeTo(name) };
    const { clock, locator, places } = await located(["cp:7400"], undefined, { network });
    expect(places()).toEqual([]);
    if (isRemoved) locator.stop();
    name = "cp:7400";
    clock.advance(1_000);
    await settled();
    expect(places()).toEqual(expected);
  },
);

test("an instance's address changes to ::1 if its program listens there", async () => {
  const { probe, places } = await located(["127.0.0.1:7400"], undefined, { listening: ["::1"] });
  await probe();
  expect(places()).toEqual(["127.0.0.1 a1", "::1 a1"]);
  expect(await probe()).toMatchObject({ ok: true });
});

test("an instance keeps its address after a successful probe, even if later only ::1 accepts connections", async () => {
  const listening = ["127.0.0.1", "::1"];
  const { probe, places } = await located(["127.0.0.1:7400"], undefined, { listening });
  await probe();
  listening.shift();
  expect(await probe()).toMatchObject({ isRefused: true });
  expect(places()).toEqual(["127.0.0.1 a1"]);
});

test.each([
  ["cp:7400", undefined, "127.0.0.1", /on 127.0.0.1, but not on 10.0.0.7.*--inbound auto/],
  ["cp:7400", "10.1.0.7", "::1", /on ::1, but not on 10.1.0.7/],
  ["127.0.0.1:7400", "127.0.0.1", "::1", /on ::1, but not on 127.0.0.1.*address to ::1/],
  ["cp:7400", "10.9.9.9", "127.0.0.1", /^refused$/],
])(
  "with control plane %s and instance address %s, a program listening on %s is unhealthy",
  async (plane, address, host, why) => {
    const { probe, places } = await located([plane], address, { listening: [host] });
    expect(await probe()).toMatchObject({ ok: false, detail: expect.stringMatching(why) });
    expect(places()).toHaveLength(1);
  },
);
